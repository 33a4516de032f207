# Cross builds, installation, packages and the image. The Makefile includes this file; docs/reference/packages.md explains the variables.

PREFIX            ?= /usr/local
DIST              ?= dist
ARCHES            ?= amd64 arm64 armv7
MAC_ARCHES        := $(filter-out armv7,$(ARCHES))
FORMATS           ?= deb rpm apk tar.gz sbom
MAINTAINER        ?= unstated <nobody@invalid>
PACKAGE_VERSION   ?= $(shell sh deploy/package/version.sh '$(VERSION)' $(SOURCE_DATE_EPOCH))
# The files of a source tarball carry the time of its commit.
SOURCE_DATE_EPOCH ?= $(shell test -e .git && git log -1 --format=%ct 2>/dev/null || date -r VERSION +%s)
MANUAL            := $(DIST)/manual
NOTICES           := THIRD_PARTY_NOTICES.txt
RELEASE           := $(DIST)/release
$(if $(filter-out amd64 arm64 armv7,$(ARCHES)),$(error ARCHES may name amd64, arm64 and armv7, got '$(ARCHES)'))
$(if $(filter-out deb rpm apk tar.gz sbom,$(FORMATS)),$(error FORMATS may name deb, rpm, apk, tar.gz and sbom, got '$(FORMATS)'))

NFPM        := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
CYCLONEDX   := github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0

.PHONY: all cross cross-mac install uninstall packages packages-mac image release-folder FORCE

## all: what `install` needs, so that root need not have Go
all: bin/signalbox $(MANUAL)

cross: $(ARCHES:%=$(DIST)/signalbox-linux-%)

$(DIST)/signalbox-linux-amd64: $(SOURCES) $(DIST)/version
	GOOS=linux GOARCH=amd64 $(GOBUILD) -o $@ .
$(DIST)/signalbox-linux-arm64: $(SOURCES) $(DIST)/version
	GOOS=linux GOARCH=arm64 $(GOBUILD) -o $@ .
$(DIST)/signalbox-linux-armv7: $(SOURCES) $(DIST)/version
	GOOS=linux GOARCH=arm GOARM=7 $(GOBUILD) -o $@ .

cross-mac: $(MAC_ARCHES:%=$(DIST)/signalbox-darwin-%)

$(DIST)/signalbox-darwin-%: $(SOURCES) $(DIST)/version
	GOOS=darwin GOARCH=$* $(GOBUILD) -o $@ .

# A new commit may change no source, yet the binaries must tell it.
$(DIST)/version: FORCE
	@mkdir -p $(DIST) && echo '$(VERSION)' | cmp -s - $@ || echo '$(VERSION)' >$@

$(MANUAL): $(SOURCES)
	rm -rf $@ $@.new && $(GO) run ./commands/release/manual $@.new
	$(GO) run ./commands/release/notices $@.new/$(NOTICES) && mv $@.new $@

## install: binary, units, man pages, completions and manual into DESTDIR and PREFIX; it touches no running service.
## As root, in a PREFIX where systemd finds the units, also what is missing of user, configuration and master secret.
install: all
	@case '$(PREFIX)' in /*) ;; *) echo "PREFIX must be an absolute path, got '$(PREFIX)'" >&2; exit 2 ;; esac
	sh deploy/package/stage.sh bin/signalbox $(MANUAL) '$(PREFIX)' '$(DESTDIR)$(PREFIX)'
	@case "$$(uname -s):$$(id -u):$(DESTDIR):$(PREFIX:/=)" in Linux:0::/usr | Linux:0::/usr/local) sh '$(PREFIX)/share/signalbox/setup.sh' ;; esac

INSTALLED := bin/signalbox lib/systemd/system/signalbox.service lib/systemd/system/signalbox-daemon.service \
  lib/systemd/system/signalbox-runner@.service lib/systemd/system/signalbox-litestream.service \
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

## packages-mac: a tar.gz for macOS for each of ARCHES that it has, in dist/release
packages-mac: cross-mac $(MANUAL) release-folder
	@set -e; export PACKAGE_VERSION=$(PACKAGE_VERSION) SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH); \
	for arch in $(MAC_ARCHES); do sh deploy/package/pack.sh tar.gz darwin-$$arch $(DIST)/signalbox-darwin-$$arch $(MANUAL) $(RELEASE); done
	@$(CHECKSUMS)

## image: the container image for each of ARCHES in dist/release, made without an engine
image: cross $(MANUAL) release-folder
	@$(GO) run ./commands/release/image -version $(PACKAGE_VERSION) -time $(SOURCE_DATE_EPOCH) -binaries $(DIST) \
	  -notices $(MANUAL)/$(NOTICES) -out $(RELEASE) $(ARCHES)
	@$(CHECKSUMS)

# The folder holds one version, so that signalbox_*_amd64.deb names one file.
release-folder:
	@mkdir -p $(RELEASE) && find $(RELEASE) -maxdepth 1 -name 'signalbox_*' ! -name 'signalbox_$(PACKAGE_VERSION)_*' -delete

CHECKSUMS = cd $(RELEASE) && sha256sum signalbox_* >SHA256SUMS
