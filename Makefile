# The scripts in scripts/ do the work. `make help` lists the targets marked ##, and `make help-all`
# also those marked ###, under the headings marked ##@. Each script begins with all its settings.

.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

.PHONY: help help-all up down status logs build build-node test test-all try lint format clean docs recording \
	sim replay demo-bug soak coverage kill-matrix mutants bench load-test bench-peers bench-node \
	bench-instructions live-check rolling-restart rolling-update partition trial \
	dist deb wheel libraries test-portable test-deb test-servers test-docker test-kubernetes test-examples test-pythons \
	release-check

list = awk -F ':.* \#+ ' '$(1) { printf "  make %-16s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

help:
	@printf 'Parley: clustered chat, locks, queues, cache and images on a replicated log.\n\n'
	@$(call list,/^[a-z-]+: ## /)

##@ Local cluster

up: ## build and start three local nodes; ACCESS=closed requires tokens
	@scripts/nodes up

down: ## stop the local nodes and keep their data
	@scripts/nodes down

status: ## show each node's process, role, leader and log indexes
	@scripts/nodes status

logs: ## follow the nodes' logs; NODE=2 for one node, FOLLOW=0 for the last lines only
	@scripts/nodes logs

##@ Development

build: ## build all programs with optimization
	@scripts/build release

build-node: ### build only parley-node and parley with optimization, which is quicker
	@scripts/build node

test: ## run the quick tests; PARTS=simulation, integration or clients selects a part
	@scripts/test quick

test-all: ## run all tests on an optimized build, which takes several times as long; PARTS selects a part
	@scripts/test all

try: ### run some Swift tests in the quick build: TESTS=LocksTests
	@scripts/build try

lint: ## check formatting, types, generated files and scripts
	@scripts/lint check

format: ## format the sources, and regenerate docs/reference and the route tables
	@scripts/lint format

clean: ### remove everything that was built, and keep the nodes' data
	@scripts/build clean

docs: ### build the API reference into .docs/
	@scripts/generators/docs

recording: ### record a chat during which the leader is killed: docs/pictures/chat.svg
	@scripts/generators/record-chat.py

##@ Simulation

sim: ## simulate many seeds: SEEDS=10000 or SEEDS='100..<200', SUBJECT=locks, FOR=60s, MIX=swarm, JOBS=2
	@scripts/simulation/sim run

replay: ## replay one seed: SEED=7, TRACE=-, FROM=2s UNTIL=3s ONLY=client3
	@scripts/simulation/sim replay

demo-bug: ### plant a known bug, let the simulator find it, and draw the run; BUG=11 for another
	@scripts/simulation/demo-bug

soak: ### run new seeds for MINUTES=60 or until one fails; every mark, fault and checker must be hit
	@scripts/simulation/sim soak

coverage: ### measure the line coverage of the machines under simulation: SEEDS=500
	@scripts/simulation/coverage

kill-matrix: ### plant each known bug and print which checker catches it: BUGS=7,12
	@scripts/simulation/kill-matrix

mutants: ### report which mechanical changes to the machines no checker notices: SAMPLE=1, COUNT=100
	@scripts/simulation/mutants

test-examples: ### build the two-phase commit example as a package of its own, also from a git URL and a tag
	@scripts/release/test-examples

##@ Benchmarks

bench: ### run a chat load on the local nodes; CHAT_OPTIONS are those of parley-bench chat
	@scripts/benchmarks/bench run

load-test: ### load every HTTP route of the local nodes with locust
	@scripts/benchmarks/bench load-test

bench-peers: ### compare Parley with NATS, Redis, PostgreSQL, etcd, Garage and others: ROUNDS=5, PART=servers,journal,tmpfs,images,library,lean,celery,django,memory; OTHER_NODE=file and OTHER_LIBRARY=dir add another build
	@scripts/benchmarks/bench-peers

bench-node: ### measure Parley alone: PART=threads, growth, history, storage, copies, packs, export, jobs, inbox, subscribers, rooms, builds or failover
	@scripts/benchmarks/bench-node

bench-instructions: ### count instructions and allocations per request: LOADS=chat,queue, ACCESS=open, KEEP=dir, TABLE=check or write
	@scripts/benchmarks/bench-instructions

##@ Faults on real nodes

live-check: ### run the simulator's clients and checkers on nodes that are killed, paused and partitioned
	@scripts/faults/live-check

rolling-restart: ### restart three nodes under load, and print the effect on clients
	@scripts/faults/rolling-restart

rolling-update: ### update the previous release under load, roll back, and update again; takes 25 minutes
	@scripts/faults/rolling-restart update

partition: ### partition nodes with iptables during image uploads; needs root
	@scripts/faults/partition

trial: ### run programs while nodes are killed: MINUTES=10; KIND=celery runs Celery, KIND=django a shop and a crawler, KIND=isolation a caller who exhausts the cluster, KIND=power cuts the power of their disks
	@scripts/faults/trial $(or $(KIND),faults)

##@ Packages

dist: ### build an archive that runs on any Linux with glibc 2.28
	@scripts/packaging/package archive

deb: ### build the Debian package parley-server
	@scripts/packaging/package deb

wheel: ### build the wheels parley-server and parley-client for pip
	@scripts/packaging/package wheel

libraries: ### build the archives of the client libraries for Python, JavaScript and Swift
	@scripts/packaging/package libraries

test-portable: ### run the shipped programs on Debian 11 to 13, on a bare glibc, and from the wheel; needs root
	@scripts/release/test-portable

test-deb: ### install, upgrade and purge the Debian package on Debian 11 to 13; needs root
	@scripts/release/test-deb

test-servers: ### run the commands of the operators' guides on three clean Debians with systemd; needs root
	@scripts/release/test-servers

test-pythons: ### test the Python library on the oldest and the newest Python; needs micromamba
	@scripts/release/test-pythons

test-docker: ### run the commands of docs/operating/Deployment.md on three Docker engines; needs root
	@scripts/release/test-docker || [ $$? = 77 ]

test-kubernetes: ### run the commands of docs/operating/Kubernetes.md on a real Kubernetes; needs root and micromamba; STEPS=scale
	@scripts/release/test-kubernetes

release-check: ### run all long checks on the last commit, and print a table; resumes; ROWS=docker,seeds selects or reruns rows
	@scripts/release/release-check

##@ Help

help-all: ## list all targets
	@$(call list,/^##@/ { print "\n" substr($$0, 5) } /^[a-z-]+: ###? /)
