# The drain's outage is not the report of the freeze before it.
seed: 7001512
nodes: 2
fault: freeze
cases:
- kind: Recreate
  is_variant: true
  stop_s: 20
order: drain at +2.1 s
returns: after a pause
has_application: true
has_attacher_pod: true
twists:
- lose answers 1.1 s after the taint
- delay statuses 0.5 s after the taint
- kill the server 3.6 s after the detach
- stop the API server for 200 s 0.4 s after the fault
