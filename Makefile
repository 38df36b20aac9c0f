# Two commands are all a newcomer needs: `make demo` and `make test`. Each sets itself up.
.DEFAULT_GOAL := help
SHELL := /bin/bash
export VENV ?= .venv
BIN := $(VENV)/bin
export PATH := $(PATH):/usr/sbin:/sbin
# Many containers set it. Each worker of pytest would then rewrite all assertions anew, which takes it ten seconds.
unexport PYTHONDONTWRITEBYTECODE

SIDE_BY_SIDE = $(BIN)/pytest --dist loadfile --no-loadscope-reorder
QUICK = -m "(essential or not extended) and not (long or realtime)"
EXTENDED = -m "(extended and not essential or realtime) and not long"
BACK_END = $(if $(KUBERNETES),--kubernetes $(KUBERNETES))
SETUP_BACK_END = $(if $(filter real,$(KUBERNETES)),setup-real,setup)
SANDBOX_TESTS = tests/releases/test_rolling_upgrade.py tests/e2e tests/faults
OTHER_TESTS = $(addprefix --ignore=,$(SANDBOX_TESTS) tests/incidents)
REAL_TESTS = -m 'not long' tests/real 'tests/e2e/test_mariadb_set.py::test_no_acknowledged_row_is_lost[switchover]' tests/e2e/test_faults.py

.PHONY: help setup setup-real test-real setup-tests demo test test-extended test-long test-newest lock lint unit docs deb image screenshots manifests soak incidents clean

help: ## list the targets
	@awk -f tools/help.awk $(MAKEFILE_LIST)

setup: ## install Debian packages and the virtual environment
	@tools/setup

setup-real: ## setup, plus a real Kubernetes for the sandbox (root; micromamba or conda)
	@tools/setup-real etcdctl:etcd-client pg_ctlcluster:postgresql psql:postgresql-client

ifneq ($(filter classic vm drbd,$(SET)),)
demo: demo-$(SET)
else
demo: $(SETUP_BACK_END) ## measure the outages of a protected and an adopted MariaDB (DEMO_ARGS=--trace: all events; SET=replicated: primary and replica; SET=classic, vm or drbd: without Kubernetes; BASELINE=1: compare with plain Kubernetes; KUBERNETES=real)
	@$(BIN)/python -m hamgr_sandbox.demo $(BACK_END) $(if $(SET),--set $(SET)) $(if $(BASELINE),--baseline) $(DEMO_ARGS)
endif

# What tests alone want: Debian's fence agents, etcd's own command line, a browser, a systemd in a container.
setup-tests:
	@tools/setup git:git make:make etcdctl:etcd-client chromium:chromium fence_dummy:fence-agents systemd-nspawn:systemd-container dh:debhelper dh_virtualenv:dh-virtualenv systemd-analyze:systemd openssl:openssl
	@$(BIN)/pip install --quiet --disable-pip-version-check --require-hashes --only-binary :all: -r tests/chart/requirements.lock

# Two cores carry four tests at a time; more are no faster.
# Tests of whole sandboxes run apart: their daemons have a high priority, and starve the servers of other tests.
define run_tests
failed=0; \
$(SIDE_BY_SIDE) -n 4 --file-times $(1) $(OTHER_TESTS) $(PYTEST_ARGS) || failed=$$?; \
$(SIDE_BY_SIDE) -n 4 --file-times $(1) $(SANDBOX_TESTS) $(PYTEST_ARGS) || failed=$$?;
endef

test: setup-tests lint ## lint, types, layers, unit tests, a test of each guarantee, and one real failover
	$(call run_tests,$(QUICK)) exit $$failed

.PHONY: setup-buckets
setup-buckets:
	@tools/conda-program rclone rclone=1.73.3 rclone >/dev/null
	@tools/conda-program minio minio-server minio >/dev/null

test-extended: setup-tests setup-buckets ## what CI runs besides: the simulation, the chart, the scheduler, and the other tests on real servers
	$(call run_tests,$(EXTENDED)) exit $$failed

test-real: setup-real ## tests on a real Kubernetes (REAL_TESTS=tests/e2e: all end-to-end tests there)
	tools/test-real $(REAL_TESTS) $(PYTEST_ARGS)

test-long: setup-buckets setup-local-examples setup-drivers ## weekly in CI: the Debian package, two fault schedules, rare faults, further cases and seeds
	@tools/setup redis-server:redis-server pg_ctlcluster:postgresql psql:postgresql-client redis-cli:redis-tools
	@tools/setup buildah:buildah mmdebstrap:mmdebstrap update-ca-certificates:ca-certificates
	@tools/setup-servers
	$(call run_tests,-m long) exit $$failed

.PHONY: test-release
PART = tests/incidents tests/real
test-release: setup-real setup-buckets ## weekly in CI: the incidents, and the long tests on a real Kubernetes (PART=tests/real/test_pair.py: only these files)
	@tools/setup git:git redis-server:redis-server redis-cli:redis-tools
	@tools/setup-servers
	@tools/conda-program helm kubernetes-helm=3.19 helm3 >/dev/null
	failed=0; \
	$(if $(filter tests/incidents%,$(PART)),$(SIDE_BY_SIDE) -n 2 --file-times $(filter tests/incidents%,$(PART)) $(PYTEST_ARGS) || failed=$$?;) \
	$(if $(filter-out tests/incidents%,$(PART)),tools/test-real --file-times -m long $(filter-out tests/incidents%,$(PART)) $(PYTEST_ARGS) || failed=$$?;) \
	exit $$failed

.PHONY: test-zones
test-zones: setup-real ## on a real Kubernetes: replicate a database under 16 writers, lose each of its zones, and print the pauses
	tools/test-real -s tests/e2e/test_replicate.py -k each_zone $(PYTEST_ARGS)

.PHONY: test-sick-nodes test-everyday-events
test-sick-nodes: setup-real ## on a real Kubernetes: databases on nodes that are sick but not dead; prints their outages (about 18 minutes)
	tools/test-real -s tests/real/test_sick_nodes.py tests/real/test_stalled_agents.py $(PYTEST_ARGS)

test-everyday-events: setup-real ## on a real Kubernetes: backups, restores, restarts and other events that must move no database (about 25 minutes)
	tools/test-real -s tests/real/test_everyday_events.py tests/real/test_patched_twins.py $(PYTEST_ARGS)

.PHONY: setup-drivers test-drivers
# A library has no command that tools/setup could look for.
setup-drivers: setup
	@tools/setup go:golang-go java:default-jdk-headless javac:default-jdk-headless node:nodejs npm:npm php:php-cli \
	  $(if $(wildcard /usr/lib/php/*/pdo_mysql.so),,pdo_mysql:php-mysql) \
	  $(if $(wildcard /usr/share/gocode/src/github.com/go-sql-driver/mysql),,go-sql-driver:golang-github-go-sql-driver-mysql-dev) \
	  $(if $(wildcard /usr/share/java/mariadb-java-client.jar),,mariadb-java-client:libmariadb-java) \
	  $(if $(wildcard /usr/share/java/HikariCP.jar),,HikariCP:libhikaricp-java)
	@test -d build/drivers/node_modules/mysql2 || npm install --silent --ignore-scripts --prefix build/drivers mysql2

test-drivers: setup-drivers ## the timeouts of docs/reference/drivers.md with JDBC, SQLAlchemy, Go, Node and PHP; prints when each writes again (root)
	$(BIN)/pytest -qs tests/integration/clients $(PYTEST_ARGS)

.PHONY: lint-workflows dist
lint-workflows: ## check the GitHub Actions workflows with actionlint
	actionlint=$$(tools/conda-program actionlint actionlint) && "$$actionlint" .github/workflows/*.yaml

test-newest: ## run the tests with the newest Python packages that pyproject.toml allows, in an environment of their own
	@$(MAKE) test VENV=build/newest NEWEST=1

lock: ## regenerate requirements.lock with the newest packages that pyproject.toml allows, exact and with hashes, for Python 3.15 and newer
	$(or $(PYTHON),python3) -m venv build/lock
	build/lock/bin/python -m pip install --quiet --disable-pip-version-check --upgrade uv
	build/lock/bin/uv pip compile --quiet --upgrade --universal --python-version 3.15 --generate-hashes --no-annotate \
	  --no-emit-index-url --custom-compile-command "make lock" --extra cloud --extra test --extra web --group setup --no-emit-package hamgr \
	  --output-file requirements.lock pyproject.toml sandbox/pyproject.toml
	build/lock/bin/uv pip compile --quiet --upgrade --universal --python-version 3.15 --generate-hashes --no-annotate \
	  --no-emit-index-url --custom-compile-command "make lock" --constraint requirements.lock \
	  --output-file tests/chart/requirements.lock tests/chart/requirements.in
	build/lock/bin/uv pip compile --quiet --upgrade --universal --python-version 3.15 --generate-hashes --no-annotate \
	  --no-emit-index-url --custom-compile-command "make lock" --constraint requirements.lock \
	  --output-file bench/requirements.lock bench/requirements.in

lint: setup ## ruff, mypy, import-linter
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy --num-workers 2
	$(BIN)/mypy --platform darwin --cache-dir .mypy_cache/darwin hamgr/cli hamgr/web
	$(BIN)/lint-imports

unit: setup ## only the unit tests of make test
	$(SIDE_BY_SIDE) -n 3 $(QUICK) tests/unit $(PYTEST_ARGS)

docs: setup ## regenerate docs/reference/agents.md, docs/reference/options.md, several tables, pictures
	$(BIN)/python tools/agent_docs.py
	$(BIN)/python tools/option_docs.py
	$(BIN)/python tools/api_docs.py
	$(BIN)/python tools/pictures.py

screenshots: setup-tests setup-real ## docs/images/web-*.png: hamgr web on a sandbox whose database has just failed over (root)
	PYTHONPATH=tests unshare --net sh -c 'ip link set lo up && exec $(BIN)/python tools/screenshots.py'

deb: setup-tests ## a Debian package for nodes with this machine's Python: build/deb/hamgr_VERSION_ARCH.deb
	@tools/deb $(BIN)/python

image: ## the hamgr container image as an OCI archive, build/hamgr-image.tar, without a container engine (IMAGE=REPOSITORY/hamgr:TAG)
	@tools/image $(or $(IMAGE),localhost/hamgr:$(shell sed -n "s/^appVersion: //p" config/chart/Chart.yaml)) build/hamgr-image.tar

dist: setup ## the wheel, the Helm chart and the image, with checksums, in build/dist
	rm -rf build/dist build/lib
	$(BIN)/pip wheel --quiet --disable-pip-version-check --no-deps --no-build-isolation --wheel-dir build/dist .
	helm=$$(tools/conda-program helm kubernetes-helm=4.2.0) && "$$helm" package config/chart --destination build/dist
	$(MAKE) image
	cp build/hamgr-image.tar build/dist
	cd build/dist && sha256sum -- * > SHA256SUMS

manifests: setup-tests ## the Helm chart's schema, and config/kubernetes/hamgr.yaml from the chart
	$(BIN)/python tools/chart_schema.py
	$(BIN)/python tools/manifests.py

campaign-faults: $(SETUP_BACK_END) ## N random fault schedules on the sandbox with audits after each: about 8 s a schedule (N=20; SEED=123 replays one; SET=replicated, replicated-three or zoned-pair: on MariaDB; KUBERNETES=real)
	@$(BIN)/python -m hamgr_sandbox.campaign $(BACK_END) $(if $(SET),--set $(SET)) $(if $(SEED),--seed $(SEED),--count $(or $(N),20) --first $(or $(FIRST),1)) $(CAMPAIGN_ARGS)

.PHONY: campaign-protected campaign-protected-bugs tutorial
campaign-protected: setup-real ## N (30) schedules of operators' actions and faults against protected workloads, on the light profile (FIRST=123 N=1 repeats one; PROFILE=etcd)
	HAMGR_PROFILE=$(PROFILE) HAMGR_SEED=$(or $(FIRST),1) HAMGR_SCHEDULES=$(or $(N),30) tools/test-real -s --tb=short tests/real/test_protect_campaign.py::test_schedule $(PYTEST_ARGS)

.PHONY: simulate simulate-compare
simulate: setup ## N (5000) schedules against a model of Kubernetes, without root (FIRST=1000123 N=1 repeats one; SCENARIO=FILE; SIMULATE_ARGS=--timeline or --shrink)
	@PYTHONPATH=tests $(BIN)/python -m simulation $(or $(SCENARIO),$(or $(FIRST),1000000)+$(or $(N),5000)) $(SIMULATE_ARGS)

simulate-compare: setup-real ## play a dozen scenarios on the model and on a real Kubernetes, and compare hamgr's requests
	tools/test-real -s --tb=short tests/real/test_protect_campaign.py -k same_requests $(PYTEST_ARGS)

.PHONY: campaign-restore
campaign-restore: $(SETUP_BACK_END) ## N (500) interrupted restores on the model of Kubernetes (FIRST=123 N=1 repeats one; KUBERNETES=real plays 30 on a real one)
ifeq ($(KUBERNETES),real)
	HAMGR_SEED=$(or $(FIRST),1) HAMGR_SCHEDULES=$(or $(N),30) tools/test-real -s --tb=short tests/real/test_restores.py -k schedules $(PYTEST_ARGS)
else
	@PYTHONPATH=tests $(BIN)/python -m simulation.restores $(or $(FIRST),1)+$(or $(N),500) $(SIMULATE_ARGS)
endif

campaign-protected-bugs: setup-real ## check that the protected campaign finds two bugs of an earlier release, and two planted ones (BUG=released or planted)
	@$(BIN)/python -m hamgr_sandbox.campaign.protected_bugs $(BUG)

tutorial: setup-real ## run the tutorial and the task pages, and write the commands' output into them (root)
	HAMGR_WRITE_DOCS=1 $(BIN)/pytest -q tests/e2e/test_tutorial.py
	HAMGR_WRITE_DOCS=1 tools/test-real -q tests/real/test_manual.py tests/real/test_manual_pair.py tests/real/test_manual_etcd.py tests/real/test_manual_systemd.py

soak: setup ## HOURS (2) of a sandbox with 50 databases and a fault a minute: checks for lost rows and leaks
	@$(BIN)/python bench/soak.py --hours $(or $(HOURS),2) $(SOAK_ARGS)

incidents: setup ## run failure scenarios on replicated MariaDB and the other examples (PYTEST_ARGS="-k switchover")
	@$(BIN)/pytest -q -s tests/incidents $(PYTEST_ARGS)

campaign-histories: setup ## N (100) random histories of a replicated set on real servers: crashes, monitors, switchovers, accepted losses; about 6 s each (SEED=123 N=1 replays one)
	@HAMGR_HISTORIES=$(or $(N),100) HAMGR_SEED=$(or $(SEED),0) $(BIN)/pytest -q -n $(or $(JOBS),2) tests/integration/agents/replication/test_histories.py

campaign-bugs: setup ## inject bugs into a copy of the source, and check that the campaign's audits detect each
	@$(BIN)/python -m hamgr_sandbox.campaign.bugs $(BUG)

kill-matrix: setup ## SIGKILL of the leader at every point of every fencing level: whole hamgrds, and the fencer alone; a leader frozen before each request and statement (half an hour on two cores; JOBS=4 runs more in parallel; LEVEL=node POINT=17 replays one; PROFILE=light LEVEL=volume)
	@set -o pipefail; HAMGR_PROFILE=$(PROFILE) HAMGR_KILL_EVERY=$(or $(EVERY),1) HAMGR_KILL_LEVEL="$(LEVEL)" HAMGR_KILL_POINT=$(or $(POINT),0) \
	  $(BIN)/pytest -q -rP -n $(or $(JOBS),2) --dist worksteal -k "every_point or frozen_leader" tests/integration/daemon/test_hamgrd_killed.py \
	  $(if $(LEVEL),,tests/integration/fencing/test_killed.py tests/integration/agents) | awk ' \
	    /^hamgrd: |^level |leaders killed|^FAILED |^[>E]  |^tests.*Error|^[0-9]+ (passed|failed)/; \
	    /^hamgrd: / { killed += $$2; tried += $$5; levels++ }; \
	    END { if (levels > 1) print "hamgrd: " killed " killed at " tried " points in all" }'

clean: ## remove what builds and tests leave
	rm -rf build .mypy_cache .ruff_cache .pytest_cache .import_linter_cache .hypothesis *.egg-info

.PHONY: fuzz campaign-scheduler bench-scheduler bench-cloud bench-at-rest
fuzz: setup ## fuzz the records in etcd, N (5000) times
	@HAMGR_FUZZ=$(or $(N),5000) $(BIN)/pytest -q --timeout 0 tests/unit/leader/test_fuzzed_keys.py

campaign-scheduler: setup ## compare hamgr with crm_simulate on N (10000) generated CIBs; figures in build/scheduler-campaign.json
	@PYTHONPATH=tests $(BIN)/python -m scheduler.differential.campaign --count $(or $(N),10000) $(CAMPAIGN_ARGS)

bench-scheduler: setup ## compare the scheduler with crm_simulate: process time, CPU, growth
	@$(BIN)/python bench/scheduler.py $(BENCH_ARGS)

bench-cloud: setup-real bench-setup ## host crashes under the README's install, beside a plain Deployment and Patroni; draws docs/images/failover.svg (root; 30 minutes with BENCH_ARGS="--runs 3"; --help lists other cases)
	@$(BIN)/python bench/cloud_storage.py $(BENCH_ARGS)

.PHONY: bench-setup bench-short
bench-setup: setup
	@$(BIN)/pip install --quiet --disable-pip-version-check --require-hashes --no-build-isolation -r bench/requirements.lock

bench-short: setup-buckets setup-real setup-classic bench-setup ## weekly in CI: each benchmark at its smallest size, to show that it runs (root; BENCH="commands planner": only these)
	@tools/setup git:git sysbench:sysbench corosync:corosync pacemakerd:pacemaker
	$(BIN)/python bench/short_runs.py $(BENCH)

.PHONY: bench-commands
bench-commands: setup-real ## time status, doctor and other commands, and the idle leader, with 1 and 1,000 workloads (root; about 20 minutes)
	@$(BIN)/python bench/commands.py $(BENCH_ARGS)

.PHONY: bench-dumps
bench-dumps: setup ## time the printed dump and load beside the bare tools, with 100 MB and 1 GB (BENCH_ARGS=--help)
	@PYTHONPATH=tests $(BIN)/python bench/dumps.py $(BENCH_ARGS)

.PHONY: bench-resets
bench-resets: setup ## the resetter's idle cost, and its time for 5,000 connections among 100,000 (root; one minute)
	@$(BIN)/python bench/resets.py $(BENCH_ARGS)

.PHONY: bench-recovery
bench-recovery: setup ## MariaDB's crash recovery and throughput with each setting that bounds it (root, cgroup v1, up to 20 GB; BENCH_ARGS=--help)
	@$(BIN)/python bench/recovery.py $(BENCH_ARGS)

.PHONY: bench-replication
bench-replication: ## sysbench on a plain server, a stock pair and hamgr's pair, and a crash under load (root; about 20 minutes)
	@tools/setup sysbench:sysbench
	@$(BIN)/python bench/replication.py $(BENCH_ARGS)

bench-at-rest: ## compare idle CPU time, memory and `hamgr status` with Pacemaker's on the same nodes (root; installs Pacemaker and Corosync)
	@tools/setup corosync:corosync pacemakerd:pacemaker
	@$(BIN)/python bench/at_rest.py $(BENCH_ARGS)

.PHONY: setup-classic demo-classic campaign-classic campaign-classic-bugs bench-classic
setup-classic:
	@tools/setup ocf-tester:resource-agents modprobe:kmod fuser:psmisc

demo-classic: setup-classic ## the same as `make demo SET=classic`: shared disk, virtual IP and MariaDB by OCF agents, without Kubernetes (root)
	@$(BIN)/python -m hamgr_sandbox.classic.demo $(DEMO_ARGS)

campaign-classic: setup-classic ## N (20) random fault schedules on that pair, auditing its address, disk and rows (FIRST=123 N=1 repeats one)
	@$(BIN)/python -m hamgr_sandbox.classic.campaign --count $(or $(N),20) --first $(or $(FIRST),1) $(CAMPAIGN_ARGS)

campaign-classic-bugs: setup-classic ## one deliberate bug for each of those audits
	@$(BIN)/python -m hamgr_sandbox.classic.bugs $(BUG)

bench-classic: setup-classic ## a host crash in that pair, under hamgr and under Pacemaker (root; installs Pacemaker and Corosync)
	@tools/setup corosync:corosync pacemakerd:pacemaker
	@$(BIN)/python bench/classic_pair.py $(BENCH_ARGS)

.PHONY: setup-vm demo-vm setup-local-examples test-local-examples
setup-vm: setup-classic
	@tools/setup libvirtd:libvirt-daemon virsh:libvirt-clients qemu-system-x86_64:qemu-system-x86 x86_64-linux-gnu-as:binutils-x86-64-linux-gnu

demo-vm: setup-vm ## the same as `make demo SET=vm`: a libvirt guest is migrated live and survives a host crash (root)
	@$(BIN)/python -m hamgr_sandbox.classic.vm.demo $(DEMO_ARGS)

setup-local-examples: setup-tests setup-vm
	@tools/setup corosync:corosync pacemakerd:pacemaker ping:iputils-ping xmllint:libxml2-utils pg_ctlcluster:postgresql /usr/lib/ocf/resource.d/heartbeat/pgsqlms:resource-agents-paf drbdadm:drbd-utils

test-local-examples: setup-local-examples ## run the examples for libvirt, PostgreSQL, ping and systemd, and a cut-over from Pacemaker (root)
	$(BIN)/pytest tests/e2e/local_examples $(PYTEST_ARGS)

.PHONY: demo-drbd
demo-drbd: ## the same as `make demo SET=drbd`: MariaDB on DRBD in two emulated machines, through a crash, a reboot, a watchdog reset and a cut link (root)
	@tools/setup qemu-system-x86_64:qemu-system-x86 mmdebstrap:mmdebstrap
	@$(BIN)/python -m hamgr_sandbox.classic.drbd.demo $(DEMO_ARGS)
