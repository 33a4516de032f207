# Targets for people (see README.md): run, test, install, packages, image. docs/contributing.md explains the others.

# Without this, make looks for a built-in rule for each source file, which takes more than a second.
MAKEFLAGS += --no-builtin-rules

VERSION     ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS     := -s -w -X main.version=$(VERSION)
GO          ?= go
GOBUILD     := $(GO) build -ldflags '$(LDFLAGS)'
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@latest
BUF         := github.com/bufbuild/buf/cmd/buf@v1.75.0
NFPM        := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
NATS_SERVER := github.com/nats-io/nats-server/v2@v2.14.8
CYCLONEDX   := github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0

# SQLite itself is left out of the race detector: it is translated C
# whose memory is none of Go's, so the detector would look at each of its accesses and pass over it, which makes the tests
# three to five times slower. (The driver, modernc.org/sqlite, stays in: its sync.Map is the one that the whole program uses.)
UNWATCHED := modernc.org/sqlite/lib modernc.org/libc modernc.org/memory signalbox/store/storetest/unwatched
# The detector comes with checks of unsafe pointers; they stay on in our own code. The last pattern that fits a package counts.
RACEFLAGS = -race -gcflags="all=$(NO_DWARF) -d=checkptr=0" -gcflags=signalbox/...=$(NO_DWARF) $(UNWATCHED:%=-gcflags="%=$(NO_DWARF) -race=false")
# Without atexit_sleep_ms the detector waits a second at the end of each process.
RACETEST = SIGNALBOX_SAMPLE=$(SAMPLE) GORACE=atexit_sleep_ms=0 CGO_ENABLED=1 $(GOTEST) $(RACEFLAGS)

# All else is without cgo, as the program is shipped, and with the same flags, so that each dependency is compiled once for all.
# -trimpath lets all checkouts share what is compiled. No program made here keeps its tables for debuggers, and the linker is a
# seventh faster when it need not read them.
NO_DWARF := -dwarf=false
export CGO_ENABLED := 0
export GOFLAGS := $(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath -gcflags=all=$(NO_DWARF)

# Tests that prove nothing about disks keep their files in memory, where a commit takes a tenth of the time. That needs
# 4 GiB free in /dev/shm and the right to run programs from it; `make test RAMDISK=` does without.
RAMDISK ?= $(shell grep -qs ' /dev/shm .*noexec' /proc/mounts || df -Pk /dev/shm 2>/dev/null | awk '$$4+0 > 4194304 {print "/dev/shm"}')
# Packages that import appliancetest/ondisk find the disk in SIGNALBOX_DISK.
# With that much memory, compiler and tests can also collect their garbage less often.
IN_MEMORY := $(if $(RAMDISK),SIGNALBOX_DISK="$${TMPDIR:-/tmp}" TMPDIR=$(RAMDISK) GOGC=300)

# Tests also wait, so one package more than there are processors keeps those busy, and so do two tests for each in the last package.
CORES    := $(shell nproc 2>/dev/null || echo 2)
AT_ONCE  := -p $(shell expr $(CORES) + 1) -parallel $(shell expr $(CORES) + $(CORES))

# vet has a target of its own; `go test` would run it over all dependencies again for each set of flags.
GOTEST := $(GO) test -vet=off
REPORT := $(GO) run ./appliance/appliancetest/report

# The detector has nothing to find in a package that neither starts a goroutine, nor locks, nor uses the store.
# Packages that the caller names in PKG are run anyway.
CONCURRENT = $(if $(filter file,$(origin PKG)),$(sort $(dir $(shell grep -rlE --include='*.go' '^\s*go |"sync|"signalbox/store' .))),$(PKG))

# What `test` and `race` run. The slowest packages come first, so that none of them is left to run alone at the end.
PKG ?= ./appliance/e2e ./commands ./transport/console ./...

# Lengths of the long loops; release-check has the long forms. Fuzzing counts inputs by
# default: a run that is ended by time now and then fails for its own deadline, and for no input.
SAMPLE     ?= 1
KILLS      ?= 32
SOAK       ?= 1h
CLIENTS    ?= 1000
FUZZTIME   ?= 1000x
FUZZ_CASES ?= 20000
OUTAGE     ?= 60s
PROXY_IDLE ?= 75s
BENCHTIME  ?= 1s

# Installing and packing; docs/install.md has the meanings.
PREFIX            ?= /usr/local
DIST              ?= dist
ARCHES            ?= amd64 arm64 armv7
FORMATS           ?= deb rpm apk tar.gz sbom
MAINTAINER        ?= unstated <nobody@invalid>
PACKAGE_VERSION   ?= $(shell sh deploy/package/version.sh '$(VERSION)')
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || date +%s)
MANUAL            := $(DIST)/manual
RELEASE           := $(DIST)/release
$(if $(filter-out amd64 arm64 armv7,$(ARCHES)),$(error ARCHES may name amd64, arm64 and armv7, got '$(ARCHES)'))
$(if $(filter-out deb rpm apk tar.gz sbom,$(FORMATS)),$(error FORMATS may name deb, rpm, apk, tar.gz and sbom, got '$(FORMATS)'))

SOURCES := $(shell find . -name '*.go' -not -path './bin/*'; find $(addprefix transport/console/,asset icon view) store/migrations) go.mod go.sum schema.sql config.example.toml

.PHONY: all build cross install uninstall packages image release-folder FORCE
.PHONY: run test race check release-check static fmt vet lint proto proto-lint proto-release tidy fuzz kill soak bench interop screenshots vuln clean

## all: what `install` needs, so that root need not have Go
all: bin/signalbox $(MANUAL)

## build: the binary for this machine in bin/, and static ones for linux/amd64, arm64 and armv7 in dist/
build: bin/signalbox cross

bin/signalbox: $(SOURCES)
	$(GOBUILD) -o $@ .

cross: $(ARCHES:%=$(DIST)/signalbox-linux-%)

$(DIST)/signalbox-linux-amd64: $(SOURCES) $(DIST)/version
	GOOS=linux GOARCH=amd64 $(GOBUILD) -o $@ .
$(DIST)/signalbox-linux-arm64: $(SOURCES) $(DIST)/version
	GOOS=linux GOARCH=arm64 $(GOBUILD) -o $@ .
$(DIST)/signalbox-linux-armv7: $(SOURCES) $(DIST)/version
	GOOS=linux GOARCH=arm GOARM=7 $(GOBUILD) -o $@ .

# A new tag changes no source, yet the binaries must tell it.
$(DIST)/version: FORCE
	@mkdir -p $(DIST) && echo '$(VERSION)' | cmp -s - $@ || echo '$(VERSION)' >$@

$(MANUAL): $(SOURCES)
	rm -rf $@ $@.new && $(GO) run ./commands/release/manual $@.new && mv $@.new $@

## install: binary, units, man pages, completions and manual into DESTDIR and PREFIX; it touches no running service.
## As root, in a PREFIX where systemd finds the units, also what is missing of user, configuration and master secret.
install: all
	@case '$(PREFIX)' in /*) ;; *) echo "PREFIX must be an absolute path, got '$(PREFIX)'" >&2; exit 2 ;; esac
	sh deploy/package/stage.sh bin/signalbox $(MANUAL) '$(PREFIX)' '$(DESTDIR)$(PREFIX)'
	@case "$$(id -u):$(DESTDIR):$(PREFIX:/=)" in 0::/usr | 0::/usr/local) sh '$(PREFIX)/share/signalbox/setup.sh' ;; esac

INSTALLED := bin/signalbox lib/systemd/system/signalbox.service lib/systemd/system/signalbox-daemon.service \
  $(addprefix share/signalbox/,setup.sh user.sh serve.sh first-task.sh signalbox.toml) \
  share/doc/signalbox share/man/man1/signalbox.1.gz share/man/man1/signalbox-*.1.gz share/bash-completion/completions/signalbox \
  share/zsh/site-functions/_signalbox share/fish/vendor_completions.d/signalbox.fish

## uninstall: remove what `install` copied; configuration, master secret and data stay, also data in ~/.local/share/signalbox
uninstall:
	cd '$(DESTDIR)$(PREFIX)' && rm -rf $(INSTALLED) && { rmdir share/signalbox 2>/dev/null || true; }

## packages: FORMATS for each of ARCHES, and their checksums, in dist/release
packages: cross $(MANUAL) release-folder
	@set -e; export NFPM='$(GO) run $(NFPM)' MAINTAINER='$(MAINTAINER)' PACKAGE_VERSION=$(PACKAGE_VERSION) SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH); \
	for arch in $(ARCHES); do for format in $(FORMATS); do \
	  binary=$(DIST)/signalbox-linux-$$arch sbom=$(RELEASE)/signalbox_$${PACKAGE_VERSION}_$$arch.cdx.json; \
	  if [ $$format = sbom ]; then \
	    $(GO) run $(CYCLONEDX) bin -json -std -noserial -notimestamp -version '$(VERSION)' -output $$sbom $$binary; echo $$sbom; \
	  else sh deploy/package/pack.sh $$format $$arch $$binary $(MANUAL) $(RELEASE); fi; \
	done; done
	@$(CHECKSUMS)

## image: the container image for each of ARCHES in dist/release, made without an engine
image: cross release-folder
	@$(GO) run ./commands/release/image -version $(PACKAGE_VERSION) -time $(SOURCE_DATE_EPOCH) -binaries $(DIST) -out $(RELEASE) $(ARCHES)
	@$(CHECKSUMS)

# The folder holds one version, so that signalbox_*_amd64.deb names one file.
release-folder:
	@mkdir -p $(RELEASE) && find $(RELEASE) -maxdepth 1 -name 'signalbox_*' ! -name 'signalbox_$(PACKAGE_VERSION)_*' -delete

CHECKSUMS = cd $(RELEASE) && sha256sum signalbox_* >SHA256SUMS

## run: serve on loopback with the embedded defaults; state in ./signalbox-data
run: bin/signalbox
	./bin/signalbox serve

## test: every test but the kill loops, whole, and built as the program is shipped; PKG and RUN choose fewer
test:
	@$(IN_MEMORY) $(REPORT) $(GOTEST) -json $(AT_ONCE) -timeout 60m $(if $(RUN),-run '$(RUN)') -skip ^TestKillLoop $(PKG)

## race: the tests under the race detector, sweeps as samples; needs a C compiler
race:
	@packages=$$($(GO) list $(PKG) | grep -xF "$$($(GO) list $(CONCURRENT))") && \
	  $(IN_MEMORY) $(REPORT) env $(RACETEST) -json $(AT_ONCE) -timeout 60m $(if $(PLAIN),,-short) -skip ^TestKillLoop $$packages
	@[ '$(PLAIN)' = None ] || echo 'Left to make release-check: the slow tests, packages without goroutines, and whole sweeps.'

## check: what a change must pass
check: static test race kill fuzz

## release-check: the same and more, with every loop long
release-check:
	ARCHIVE_SEEDS=10000 SIGNALBOX_TEST_TREES=20 SIGNALBOX_LONG=1 $(MAKE) static test packages image
	$(MAKE) race SAMPLE= PLAIN=None CONCURRENT=./...
	$(MAKE) kill fuzz interop soak KILLS=1000 FUZZTIME=500000x FUZZ_CASES=1000000 OUTAGE=10m PROXY_IDLE=10m SIGNALBOX_LONG=1

## static: all that is found without running the program
static: fmt vet lint proto-lint tidy

fmt:
	@out=$$(gofmt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')); if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi

vet:
	$(GO) vet -tags interop ./...
	GOOS=linux GOARCH=arm GOARM=7 $(GO) vet ./...

lint:
	$(GO) run $(STATICCHECK) ./...

# The schema of the archive plane. buf comes from the Go module proxy and is built once into Go's cache.
PROTO     := appliance/archive/proto
ARCHIVEPB := appliance/archive/archivepb
RELEASED  := released/archive_control.v1.binpb

## proto: regenerate the Go code of the schema
proto:
	cd $(PROTO) && $(GO) run $(BUF) format -w && $(GO) run $(BUF) generate -o ../archivepb

## proto-lint: style of the schema, compatibility with the released one, and whether the generated code fits
proto-lint:
	cd $(PROTO) && $(GO) run $(BUF) format -d --exit-code && $(GO) run $(BUF) lint && $(GO) run $(BUF) breaking --against $(RELEASED)
	@out=$$(mktemp -d) && trap 'rm -rf "$$out"' EXIT && (cd $(PROTO) && $(GO) run $(BUF) generate -o "$$out") && \
	for f in "$$out"/*.pb.go $(ARCHIVEPB)/*.pb.go; do n=$$(basename $$f); cmp -s "$$out/$$n" "$(ARCHIVEPB)/$$n" || \
	  { echo "$(ARCHIVEPB)/$$n does not fit the schema: run make proto"; exit 1; }; done

## proto-release: make the present schema the one that later schemas are compared with; part of every release
proto-release: proto-lint
	cd $(PROTO) && $(GO) run $(BUF) build --exclude-source-info -o $(RELEASED)

tidy:
	$(GO) mod tidy -diff

## kill: kill -9 the real binary KILLS times under load and compare it with the clients' ledgers
kill:
	SIGNALBOX_KILLS=$(KILLS) $(REPORT) $(GOTEST) -json -count=1 -timeout 3h -run '^TestKillLoop' ./commands/e2e

## soak: the real binary under a steady load of all planes for SOAK, and restarted under CLIENTS connected clients
soak:
	SIGNALBOX_SOAK=$(SOAK) SIGNALBOX_CLIENTS=$(CLIENTS) $(GO) test -count=1 -timeout 0 \
	  -run '^(TestSoak|TestRestartUnderManyClients)$$' -v ./commands/e2e

# The targets are found in the source: to be asked for its own, each package's tests would have to be linked.
FUZZED = $(sort $(patsubst ./%/,%,$(dir $(shell grep -rl --include='*_test.go' '^func Fuzz' .))))

# Guidance by coverage needs the program compiled once more, and pays in long runs only: those for which FUZZTIME is given.
# SQLite gets no counters: the fuzzer would compare them all for each input.
GUIDED = $(if $(filter file,$(origin FUZZTIME)),,-gcflags=modernc.org/...=-d=libfuzzer=0 -fuzz .)

FUZZ = $(IN_MEMORY) ROOT='$(CURDIR)' FUZZTIME=$(FUZZTIME) CORPORA="$$($(GO) env GOCACHE)/fuzz/signalbox" \
  $(GOTEST) -v -count=1 -timeout 0 -exec "'$(CURDIR)/.ci/fuzz-targets'" $(GUIDED)

## fuzz: every fuzz target for FUZZTIME, one package on each processor
fuzz:
ifeq ($(GUIDED),)
	@$(FUZZ) $(FUZZED:%=./%)
else # Go guides one package at a call. The first goes alone, lest two compile SQLite at once.
	@$(MAKE) --no-print-directory fuzz/$(firstword $(FUZZED))
	@$(MAKE) --no-print-directory -j $(CORES) $(addprefix fuzz/,$(wordlist 2,$(words $(FUZZED)),$(FUZZED)))
endif

fuzz/%:
	@$(FUZZ) ./$*

## bench: the figures of docs/performance.md
bench:
	GOBIN=$(CURDIR)/bin $(GO) install $(NATS_SERVER)
	SIGNALBOX_NATS_SERVER=$(CURDIR)/bin/nats-server $(GO) test -run '^$$' -bench . -benchtime $(BENCHTIME) -benchmem ./...
	$(GO) test -tags interop -run '^$$' -bench ConsoleInBrowser -benchtime 1x ./commands/e2e

## interop: published agents in a real Celery worker against the real binary, room clients behind nginx and Caddy, archive
## daemons across a network that loses packets, notifications through a real mail server, the console in Chromium;
## docs/contributing.md lists what it needs
interop:
	SIGNALBOX_FUZZ_CASES=$(FUZZ_CASES) SIGNALBOX_INTEROP_OUTAGE=$(OUTAGE) SIGNALBOX_PROXY_IDLE=$(PROXY_IDLE) \
	  $(REPORT) $(GOTEST) -json -tags interop -count=1 -parallel 8 \
	  -timeout $(if $(SIGNALBOX_LONG),4h,40m) -run '^TestInterop' ./commands/... ./transport/agentwire/ ./transport/rsync/ ./appliance/archive/backend/client/ ./appliance/e2e/...

## screenshots: every page of the console with sample data, into dist/screenshots; needs chromium, Node.js 20 and npm.
## Fewer: PAGES='^tasks|now' (names of pictures) or PAGES='/rooms /search?q=mail' (paths), WIDTHS='390 1280', SCHEMES=dark.
## Others: DATA=empty or hostile, ROLE=viewer. SERVE=1 takes none and keeps the sample server running.
screenshots:
	@SIGNALBOX_SCREENSHOTS=$(CURDIR)/dist/screenshots $(IN_MEMORY) $(GOTEST) -count=1 -timeout 0 -v -run '^TestScreenshots$$' ./transport/console

## vuln: known vulnerabilities in what the binary links (needs the vulnerability database)
vuln:
	$(GO) run $(GOVULNCHECK) ./...

clean:
	rm -rf bin dist
