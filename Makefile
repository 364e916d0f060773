# Everything a developer or a user of brownout types. `make help` explains.
GO      ?= go
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
BIN      = bin/brownout
PREFIX  ?= /usr/local
export CGO_ENABLED = 0
# sudo often hides the usual place of Go.
export PATH := $(PATH):/usr/local/go/bin

.PHONY: help build install package demo test unit race vmtest bench bench-kv bugs blindtest comparetest slurmtest lessons mutants fuzz container lint fmt ci clean

help: ## this text
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):[^#]*## /\1\t/' | expand -t 10

build: ## build bin/brownout, one static binary
	@$(GO) build -ldflags "-X main.version=$(VERSION)" -o $(BIN) ./cmd/brownout

install: build ## the binary, manual pages and completions below PREFIX (default /usr/local; DESTDIR for packagers)
	@install -D -m 755 $(BIN) "$(DESTDIR)$(PREFIX)/bin/brownout"
	@$(BIN) man --dir "$(DESTDIR)$(PREFIX)/share/man/man1"
	@install -d "$(DESTDIR)$(PREFIX)/share/bash-completion/completions" "$(DESTDIR)$(PREFIX)/share/zsh/site-functions" "$(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d"
	@$(BIN) completion bash > "$(DESTDIR)$(PREFIX)/share/bash-completion/completions/brownout"
	@$(BIN) completion zsh > "$(DESTDIR)$(PREFIX)/share/zsh/site-functions/_brownout"
	@$(BIN) completion fish > "$(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/brownout.fish"

package: ## .deb, .rpm and .tar.gz in dist/
	@GO="$(GO)" .ci/package

demo: build ## build what it needs, run the guided scenario, print the verdict (root)
	@$(BIN) demo

test: ## all tests; as root also those that need the kernel, without root it says what it skipped
	@GO="$(GO)" .ci/test

unit: ## the quick part, without root and kernel
	@$(GO) test -short ./...

race: ## the quick part under the race detector (needs a C compiler)
	@GO="$(GO)" CGO_ENABLED=1 BROWNOUT_REQUIRE= .ci/test -race

vmtest: ## tests on a stock kernel in QEMU: netem, device mapper, cgroup v2 alone (apt; root the first time)
	@GO="$(GO)" .ci/vmtest $(VMTEST)

bench: build ## benchmarks: ratios within one run, then goals beside what was measured (root)
	@GO="$(GO)" .ci/bench

bench-kv: build ## the key-value server beside etcd (built from the module proxy) and Redis, if it is installed (root)
	@cd internal/dev/bench && $(GO) build -mod=mod -trimpath -o ../../../bin/kvbench .
	@bin/kvbench -brownout $(BIN) $(KVBENCH)

bugs: ## what the gate only samples: every planted bug (BUGRUNS runs without it), every fault undone, 50 kills (root, 20 min)
	@BROWNOUT_BUGS=$(or $(BUGRUNS),1) $(GO) test ./cmd/brownout -run 'TestPlantedBugs|TestNoFaultThatIsUndonePasses|TestKilledAtAnyInstant' -count=1 -v -timeout 5h

blindtest: build ## how often a diagnosis is right: CASES (250) faults that are drawn anew, or by SEED; PAIRS=1 for two at once; TARGET=etcd,redis for other stores; AGAIN="DIR…" scores recorded runs (root, 1 h)
	@$(BIN) _blindtest $(if $(CASES),--cases $(CASES)) $(if $(PAIRS),--pairs $(PAIRS)) $(if $(SEED),--seed $(SEED)) $(if $(TARGET),--target $(TARGET)) $(if $(AGAIN),--again $(AGAIN))

comparetest: build ## how often compare is right: TIMES (1200) pairs of a target with itself (root, 1.5 h)
	@$(BIN) _comparetest --times $(or $(TIMES),1200) --set timeline.baseline=2s

slurmtest: ## a sweep as an array of Slurm's, on two workers on this host (root, Debian's munge, slurmctld, slurmd, slurm-client; 2 min)
	@BROWNOUT_SLURM=1 $(GO) test ./cmd/brownout -run TestSlurm -v -count=1

lessons: build ## play each lesson, or LESSONS="lesson-disk-leader …", and write docs/concepts/culprits.md with its figures (root, 6 min)
	@dir=runs/lessons-$$(date +%s); $(BIN) run $(or $(LESSONS),$$($(BIN) list | grep -o '^lesson-[a-z-]*')) --out $$dir; $(BIN) _lessons $$dir

mutants: ## change the checker in one place after the other: a test must notice each (half an hour)
	@BROWNOUT_MUTANTS=1 $(GO) test ./checker -run TestMutantsAreKilled -v -count=1 -timeout 5h

fuzz: ## every fuzz target for FUZZTIME each (default 20s), and a million random histories
	@GO="$(GO)" .ci/fuzz

container: build ## the demo in a privileged container, exit 5 with the reason in others (root, podman)
	@.ci/container

lint: ## gofumpt, go vet, staticcheck, tidy modules, other systems still compile
	@GO="$(GO)" .ci/lint

fmt: ## format all files as lint wants them
	@$(GO) tool gofumpt -w $$(git ls-files '*.go')

ci: ## what .ci/run calls: lint, the README's test command, the race detector, containers and a virtual machine
	@$(MAKE) --no-print-directory lint
	@$(MAKE) --no-print-directory test
	@$(MAKE) --no-print-directory race
	@$(MAKE) --no-print-directory container
	@$(MAKE) --no-print-directory vmtest VMTEST=-runs=false

clean: ## remove what was built; `brownout clean` is for what a dead run left on the host
	@rm -rf bin dist
