package clienttest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/aptmirror"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/usercache"
)

// The Debian suites that Real can take a program from.
const (
	Installed = ""
	Debian13  = "trixie"
	// Newest changes without notice, so it is for release checks only.
	Newest = "sid"
)

// Suites are those that interop tests run against.
func Suites() []string {
	return sweep.Length([]string{Installed, Debian13}, []string{Installed, Debian13, Newest})
}

// program returns the command that starts a program of a suite, and what it needs in its environment. Another suite's program
// is run by that suite's dynamic loader, because it needs a newer C library than the machine's.
func program(t testing.TB, suite, name string) (command, env []string) {
	t.Helper()
	if suite == Installed {
		return []string{name}, nil
	}
	key := "debian-clients-" + suite
	if suite == Newest {
		key += "-" + time.Now().Format(time.DateOnly)
	}
	root, err := usercache.Dir(key, func(dir string) error { return unpack(suite, dir) })
	if errors.Is(err, aptmirror.ErrNone) && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	must(t, err)
	loaders, _ := filepath.Glob(filepath.Join(root, "usr/lib/*-linux-*/ld-linux*.so.*"))
	if len(loaders) == 0 {
		t.Fatalf("%s has no dynamic loader", root)
	}
	lib := filepath.Dir(loaders[0])
	return []string{loaders[0], "--library-path", lib + ":" + lib + "/libproxy", filepath.Join(root, "usr/bin", name)},
		[]string{"QT_PLUGIN_PATH=" + lib + "/qt6/plugins", "GCONV_PATH=" + lib + "/gconv"}
}

// aptConfig gives apt a state of its own, in which nothing is installed. The machine's proxies and keys apply; its hooks do not.
const aptConfig = `Dir::State "%[1]s"; Dir::State::lists "%[1]s/lists"; Dir::State::status "%[1]s/status"; Dir::Cache "%[1]s";
Dir::Etc::sourcelist "%[1]s/sources.list"; Dir::Etc::sourceparts "%[1]s/none";
Dir::Etc::preferences "%[1]s/status"; Dir::Etc::preferencesparts "%[1]s/none";
Acquire::Languages "none"; Acquire::Retries "3"; APT::Install-Recommends "false"; APT::Update::Error-Mode "any";
#clear Acquire::IndexTargets::deb::DEP-11;
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
`

// unpack puts both clients of a suite, with all that they depend on, below root. It installs nothing and needs no privileges.
func unpack(suite, root string) error {
	uri, err := aptmirror.Find()
	if err != nil {
		return err
	}
	state := filepath.Join(root, "apt")
	defer os.RemoveAll(state)
	for _, dir := range []string{"lists/partial", "archives/partial", "none"} {
		err = errors.Join(err, os.MkdirAll(filepath.Join(state, dir), 0o755))
	}
	for name, text := range map[string]string{"status": "", "apt.conf": fmt.Sprintf(aptConfig, state),
		"sources.list": fmt.Sprintf("deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s main\n", uri, suite)} {
		err = errors.Join(err, os.WriteFile(filepath.Join(state, name), []byte(text), 0o600))
	}
	run := func(args ...string) {
		if err != nil {
			return
		}
		if out, failed := exec.Command(args[0], args[1:]...).CombinedOutput(); failed != nil {
			err = fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), failed, out)
		}
	}
	config := filepath.Join(state, "apt.conf")
	run("apt-get", "-c", config, "-q", "update")
	run("apt-get", "-c", config, "-q", "--yes", "--download-only", "install", "qbittorrent-nox", "transmission-daemon")
	packages, _ := filepath.Glob(filepath.Join(state, "archives/*.deb"))
	for _, deb := range packages {
		run("dpkg-deb", "--extract", deb, root)
	}
	return err
}
