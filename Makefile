# `make help` lists the targets.
GO      ?= go
# The default is what `git describe` prints.
VERSION ?=
BIN      = bin/brownout
DEV      = bin/brownout-dev
PREFIX  ?= /usr/local
export CGO_ENABLED = 0
# These flags cut compile time: no debug information, one thread for each package, and less GC in the
# compiler and linker. For a debugger, build with plain `go build ./cmd/brownout`.
export GOFLAGS := -trimpath '-gcflags=all=-dwarf=false -c=1' '-toolexec=env GOGC=400 GOMAXPROCS=1' $(GOFLAGS)
# Only tests import these large libraries, and they do not depend on their speed.
GOFLAGS += $(foreach library,parquet-go andybalholm,'-gcflags=github.com/$(library)/...=-dwarf=false -c=1 -N -l')
# Recipes run with a Go that is new enough first on the PATH, and leave no files of root's in a user's clone.
SHELL       := .ci/with-go
.SHELLFLAGS := /bin/sh -c
help clean demo: SHELL := /bin/sh
help clean demo: .SHELLFLAGS := -c

.PHONY: help build dev install package demo test test-live accuracy record test-stores test-examples unit race vmtest arm64test bench bench-kv bugs raftbugs releasedbugs blindtest incidents defences comparetest slurmtest lessons bpf generate screenshots mutants fuzz container installtest lint fmt ci clean

help: ## this text
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):[^#]*## /\1\t/' | expand -t 15

build: ## build bin/brownout, one static binary
	@GO="$(GO)" .ci/build $(BIN) ./cmd/brownout "$(VERSION)"

dev: ## build bin/brownout-dev, the developers' tools
	@GO="$(GO)" .ci/build $(DEV) ./cmd/brownout-dev "$(VERSION)"

install: build ## the binary, manual pages and completions below PREFIX (default /usr/local; DESTDIR for packagers)
	@.ci/install-files $(BIN) "$(DESTDIR)$(PREFIX)"
	@[ -n "$(DESTDIR)" ] || .ci/check-sudo-path "$(PREFIX)/bin"

package: ## .deb, .rpm, .tar.gz and checksums in dist/; ARCHES="amd64 arm64" cross-builds
	@GO="$(GO)" .ci/package

demo: ## build, run five faults on a Raft cluster and print the verdict (root)
	@.ci/check-privileges $@
	@$(MAKE) --no-print-directory build
	@$(BIN) demo

test: ## logic, recorded runs, kernel state and one real cluster; skips what the host lacks; PACKAGES and TESTS select
	@GO="$(GO)" .ci/test $${TESTS:+-run "$$TESTS"}

test-live: ## every provider and command on real clusters (root)
	@GO="$(GO)" .ci/test -live

accuracy: ## measured intensities and latencies against their tolerances (root, a quiet host, a real disk)
	@.ci/check-privileges $@
	@GO="$(GO)" .ci/test -accuracy

record: ## renew the recorded runs that make test judges (root, a quiet host)
	@.ci/check-privileges $@
	@BROWNOUT_RECORD=1 BROWNOUT_ACCURACY=1 $(GO) test -count=1 -p 1 -timeout 1h -run '^TestAccuracyRecord' ./internal/dev/brokenstore ./internal/dev/busyhost ./cmd/brownout

test-stores: ## the tests that need third-party programs: stores, client libraries, a browser, C compilers (root)
	@GO="$(GO)" .ci/test -stores

test-examples: build ## every example on Debian's and conda-forge's builds; SOURCE and EXAMPLE select (root, apt, micromamba)
	@.ci/test-examples

unit: ## the quick tests, without root
	@$(GO) test -short ./...

race: ## the quick tests of concurrent packages under the race detector (needs a C compiler)
	@GO="$(GO)" CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 BROWNOUT_REQUIRE= .ci/test -race

vmtest: ## scenarios and kernel tests on Debian's kernels 6.1 and 6.12 in QEMU; VMTEST=-quick is the gate's part (root)
	@GO="$(GO)" .ci/vmtest $(VMTEST)

arm64test: ## the demo on Debian's arm64 kernel in QEMU (root, Debian)
	@GO="$(GO)" .ci/arm64-demo

bench: build ## benchmarks as ratios within one run, then a table of goals and measurements (root)
	@GO="$(GO)" .ci/bench

bench-kv: build ## benchmark kvserver against etcd (built from the module proxy) and Redis, if installed (root)
	@cp internal/dev/bench/go.mod bin/kvbench.mod && cp internal/dev/bench/go.sum bin/kvbench.sum # the build updates copies
	@$(GO) -C internal/dev/bench build -mod=mod -modfile=../../../bin/kvbench.mod -o ../../../bin/kvbench .
	@bin/kvbench -brownout $(BIN) $(KVBENCH)

bugs: ## the full versions of sampled tests: every broken store, every planted bug (BUGRUNS runs without it), every fault undone, 50 kills, 55 crashtests (root, a quiet host, 2 h)
	@BROWNOUT_BUGS=1 $(GO) test ./internal/dev/brokenstore -count=1 -v -timeout 5h
	@BROWNOUT_BUGS=$(or $(BUGRUNS),1) $(GO) test ./cmd/brownout -run 'TestEveryCommandSupportsOrRejectsEachScenarioFeature|TestLivePlantedBugs|TestLivePublicRaftBugs|TestExternalSQLVerdict|TestLiveFaultRevertedByAnotherProcess|TestLiveKillingBrownout|TestLiveOrdinarySettings' -count=1 -v -timeout 5h

raftbugs: build ## how many planted Raft bugs a default hunt finds; RAFTBUGS="-mode minute -set all" selects (root, 20 min)
	@$(GO) run ./internal/dev/raftbugs -brownout $(BIN) $(RAFTBUGS)

releasedbugs: build ## which known bugs of etcd and NATS a default hunt finds; RELEASEDBUGS="-releases etcd@3.5.2 -- --for 10m" selects (root, hours)
	@$(GO) run ./internal/dev/releasedbugs -brownout $(BIN) $(RELEASEDBUGS)

blindtest: dev ## accuracy of the diagnosis on CASES (72) random faults and CAUSES (20) other causes, from SEED; PAIRS=1: two at once; TARGET=nats,redis: other stores; AGAIN="DIR…": score recorded runs (root, 50 min)
	@$(DEV) blindtest $(if $(CASES),--cases $(CASES)) $(if $(CAUSES),--causes $(CAUSES)) $(if $(PAIRS),--pairs $(PAIRS)) $(if $(SEED),--seed $(SEED)) $(if $(TARGET),--target $(TARGET)) $(if $(AGAIN),--again $(AGAIN))

incidents: build dev ## accuracy of the diagnosis on 24 incidents in five runtimes; SET=stock: 24 in unmodified programs; PID=1: of diagnose --pid; ONLY=NAME: one incident; AGAIN=DIR: score recorded runs (root, Java, Node.js, Python, PostgreSQL 15, curl; 7 min)
	@$(DEV) incidents --brownout $(BIN) $(if $(SET),--set $(SET)) $(if $(PID),--pid) $(if $(ONLY),--only $(ONLY)) $(if $(AGAIN),--again $(AGAIN))

defences: build ## table of kvserver's defences against faults, with etcd beside them (root, 6 min)
	@$(GO) run ./internal/dev/defences -brownout $(BIN) $(DEFENCES)

comparetest: dev ## error rate of compare on TIMES (1200) pairs of a target with itself (root, 1.5 h)
	@$(DEV) comparetest --times $(or $(TIMES),1200) --set timeline.baseline=2s

slurmtest: ## a sweep as a Slurm job array on two local workers (root, Debian's munge, slurmctld, slurmd, slurm-client; 2 min)
	@BROWNOUT_SLURM=1 $(GO) test ./cmd/brownout -run TestExternalSlurm -v -count=1

lessons: build ## run each lesson, or LESSONS="lesson-disk-leader …", and print its measurements (root, 6 min)
	@$(BIN) run $(or $(LESSONS),$$($(BIN) list | grep -o '^lesson-[a-z-]*')) --out runs/lessons-$$(date +%s)

bpf: ## compile the BPF programs into their committed objects (clang-14, llvm-14)
	@GO="$(GO)" .ci/bpf

generate: ## regenerate every part of the manual that comes from the code, and add new keys to the list of stored keys
	@BROWNOUT_GENERATE=1 $(GO) test -count=1 -p 1 -run TestGenerated ./internal/dev/doctest ./internal/report/export ./cmd/brownout ./cmd/brownout/internal/scaffold \
		./cmd/brownout/internal/campaigns ./internal/target/redis ./internal/target/etcd ./internal/target/sqldb
	@$(GO) test ./kvserver -run 'TestReadmeTablesMatchTheCode$$' -update

screenshots: build ## record the tutorial's run again, for the manual's results and screenshot (root, chromium, a quiet host)
	@.ci/screenshots && $(MAKE) --no-print-directory generate

mutants: ## mutation test of probes, verdicts and diagnoses: SAMPLE (300) mutants from SEED, only in the lines changed SINCE a commit, or in PATHS
	@GO="$(GO)" $(GO) run ./internal/dev/mutants $(if $(SAMPLE),-sample $(SAMPLE)) $(if $(SEED),-seed $(SEED)) $(if $(SINCE),-since $(SINCE)) $(PATHS)

fuzz: ## every fuzz target for FUZZTIME each (default 20s), and a million random histories
	@GO="$(GO)" .ci/fuzz

container: build ## a run in a privileged container, exit 5 with the reason in others, make test in a default one (root, podman)
	@.ci/container

installtest: ## the README's install command, from a local git URL into an empty directory
	@.ci/install

lint: ## gofumpt, go vet, staticcheck, tidy modules, workflows, BPF objects; types on arm64 Linux and macOS
	@GO="$(GO)" .ci/lint
	@GO="$(GO)" .ci/bpf -check

fmt: ## format all files
	@$(GO) tool gofumpt -w $$(git ls-files '*.go')

ci: ## what .ci/run calls: lint, the tests, the race detector, the install, containers and a virtual machine
	@.ci/steps

clean: ## remove build output; `brownout clean` removes what a killed run left on the host
	@rm -rf bin dist
