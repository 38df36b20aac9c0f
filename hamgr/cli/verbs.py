"""Which module has which verb, so that no command imports another's.

Those that are nothing but a request to the leader are declared in `hamgr.api.requests`.
"""

# verb: (module, attribute, one line for the list of commands)
VERBS: dict[str, tuple[str, str, str]] = {
    "status": ("hamgr.cli.status", "status", "Show workloads, resources, nodes and problems."),
    "protect": ("hamgr.cli.protect", "protect", "Make a workload fail over when its node dies."),
    "unprotect": ("hamgr.cli.protect", "unprotect", "End a workload's protection."),
    "snapshot": ("hamgr.cli.snapshots.command", "snapshot", "Take, schedule, list and test snapshots of a disk."),
    "restore": ("hamgr.cli.restore.command", "restore", "Go back to a snapshot, or to a disk that was kept."),
    "untaint": ("hamgr.cli.protect", "untaint", "Remove hamgr's taints from all nodes, after an uninstall."),
    "purge": ("hamgr.cli.purge", "purge", "Remove what is left of hamgr after `helm uninstall`."),
    "adopt": ("hamgr.cli.adopt", "adopt", "Let hamgr run the pod of a Deployment or StatefulSet."),
    "release": ("hamgr.cli.release", "release", "Give a workload back to Kubernetes."),
    "replicate": ("hamgr.cli.replicate", "replicate", "Turn a single MariaDB into a pair across two zones."),
    "unreplicate": ("hamgr.cli.unreplicate", "unreplicate", "Turn a pair back into a single database."),
    "manifest": ("hamgr.cli.manifest.command", "manifest", "Print a nightly dump, a load or a scratch server."),
    "use-disk": ("hamgr.cli.use_disk", "use_disk", "Start a single server on one disk of a pair."),
    "post-render": ("hamgr.cli.post_render", "post_render", "Keep a pair through a Helm upgrade."),
    "doctor": ("hamgr.cli.doctor", "doctor", "Check whether a failover would work."),
    "install": ("hamgr.cli.install", "install", "Install or upgrade hamgr with Helm."),
    "setup": ("hamgr.cli.setup", "setup", "Write the settings and credentials of a systemd install."),
    "switch-profile": ("hamgr.cli.switch_profile", "switch_profile", "Move hamgr's records to the other profile."),
    "compact-etcd": ("hamgr.cli.compact_etcd", "compact_etcd", "Free the space in an etcd that is full."),
    "relay": ("hamgr.cli.relay", "relay", "Join stdin and stdout to etcd, for `kubectl hamgr`."),
    "apply": ("hamgr.cli.apply", "apply", "Apply a cluster file."),
    "config": ("hamgr.cli.config", "config", "Show, compare, edit and roll back the cluster file."),
    "set": ("hamgr.cli.config", "set_", "Change a pair's image or settings, or a value of a resource."),
    "verify": ("hamgr.cli.apply", "verify", "Check a cluster file without changing anything."),
    "import": ("hamgr.cli.import_", "import_", "Turn a Pacemaker configuration into a cluster file."),
    "alert": ("hamgr.cli.alert", "alert", "Send a test message to Slack, WeCom and other alerts."),
    "events": ("hamgr.cli.events", "events", "Show what the cluster decided and why."),
    "why": ("hamgr.cli.why", "why", "Explain a workload's failover or a resource's placement."),
    "locate": ("hamgr.cli.why", "locate", "Show on which nodes a resource runs."),
    "list": ("hamgr.cli.show", "list_", "List workloads and resources, nodes or database instances."),
    "show": ("hamgr.cli.show", "show", "Show a resource's configuration, and where each value is from."),
    "constraints": ("hamgr.cli.show", "constraints", "Show constraints, moves and bans included."),
    "options": ("hamgr.cli.show", "options", "Show the cluster options in effect."),
    "incident": ("hamgr.cli.incident", "incident", "Show an outage: its cause, length and effect on the data."),
    "report": ("hamgr.cli.report", "report", "Collect logs and records in an archive, without secrets."),
    "drill": ("hamgr.cli.drill", "drill", "Inject a fault, or try a real node loss, and measure it."),
    "debug": ("hamgr.cli.debug", "debug", "Run one action of a resource's agent, and show its steps."),
    "trace": ("hamgr.cli.debug", "trace", "Show a resource's actions live."),
    "fence": ("hamgr.cli.fence", "fence", "Make sure that a node or a pod cannot write any more."),
    "unfence": ("hamgr.cli.fence", "unfence", "Let a fenced node rejoin."),
    "move": ("hamgr.cli.place", "move", "Move a resource to a node."),
    "switchover": ("hamgr.cli.switchover", "switchover", "Make a replica the primary."),
    "reseed": ("hamgr.cli.reseed", "reseed", "Replace a replica's data with a fresh copy."),
    "upgrade-tables": (
        "hamgr.cli.upgrade_tables",
        "upgrade_tables",
        "Upgrade a pair's system tables after a new image.",
    ),
    "ban": ("hamgr.cli.place", "ban", "Keep a resource off a node."),
    "clear": ("hamgr.cli.place", "clear", "Undo moves and bans of a resource."),
    "overrides": ("hamgr.cli.overrides", "overrides", "List moves, bans and other overrides of the cluster file."),
    "restart": ("hamgr.cli.resources", "restart", "Restart a pair's servers one by one, or a resource."),
    "refresh": ("hamgr.cli.resources", "refresh", "Probe all resources again."),
    "failcount": ("hamgr.cli.resources", "failcount", "Show or reset the fail counts of resources."),
    "advise": ("hamgr.cli.drain", "advise", "Show what draining a node would do."),
    "drain": ("hamgr.cli.drain", "drain", "Move hamgr's resources off a node, before `kubectl drain`."),
    "attribute": ("hamgr.cli.nodes", "attribute", "Read and set attributes of nodes."),
    "ticket": ("hamgr.cli.tickets", "ticket", "Show, grant and revoke tickets."),
    "wait": ("hamgr.cli.wait", "wait", "Wait until the cluster is idle."),
    "agents": ("hamgr.cli.agents", "agents", "List resource agents, or describe one."),
    "version": ("hamgr.cli.version", "version", "Show the version of this command and of each hamgrd."),
    "accept": ("hamgr.cli.accept", "accept", "Accept a warning that is meant to stay, so that drills run."),
    "cleanup": ("hamgr.cli.resources", "cleanup", "Clear failures and probe the failed resources."),
    "maintenance": ("hamgr.cli.nodes", "maintenance", "Pause monitoring and recovery on a node or everywhere."),
    "web": ("hamgr.web.command", "web", "Serve a live status page."),
}
SANDBOX_SUMMARY = "Run an embedded cluster on this machine."
SIMULATE_SUMMARY = "Show what the cluster would do, from a file or live."

TASKS = {
    "Protect workloads": (
        "doctor protect status why list drill incident events fence maintenance alert snapshot restore web report "
        "unprotect install"
    ),
    "A MariaDB pair": "replicate switchover set restart manifest unreplicate",
    "Run resources from a cluster file": "adopt release apply verify config import simulate",
    "Inspect resources": "locate show constraints options overrides agents wait",
    "Control resources": "move enable disable ban clear manage unmanage accept ticket",
    "Maintain nodes": "advise drain standby unstandby attribute",
    "Recover": "cleanup refresh failcount reseed upgrade-tables use-disk forget-set unfence untaint compact-etcd",
    "Install, test and debug": "version purge setup post-render sandbox trace debug",
}
"""The sections of `hamgr --help-all`; Verbs that are not named here come last."""
FIRST_TASKS = 2
"""How many of those sections `--help` has."""

ELSEWHERE = {
    "constraint": "constraints",
    "crm_failcount": "failcount",
    "crm_mon": "status",
    "crm_report": "report",
    "crm_resource": "list",
    "crm_simulate": "simulate",
    "crm_standby": "standby",
    "crm_ticket": "ticket",
    "crm_verify": "verify",
    "describe": "show",
    "failover": "fence POD`, `switchover SET` or `hamgr move RESOURCE NODE --once",
    "get": "list",
    "logs": "events",
    "node": "list nodes",
    "pause": "maintenance on",
    "promote": "switchover",
    "resume": "maintenance off",
    "property": "options",
    "resource": "list",
    "stonith": "fence",
    "stonith_admin": "fence",
}
"""What people type who come from pcs, Pacemaker's own commands or kubectl, and what it is here."""
