//go:build interop

package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/usercache"
)

// TestInteropPackage builds the deb and has it live in throw-away roots.
func TestInteropPackage(t *testing.T) {
	t.Parallel()
	needThrowaway(t)
	given := t.TempDir()
	makeDeb(t, given+"/new", "v9.0.0")

	t.Run("first task", func(t *testing.T) {
		t.Parallel()
		onHost(t, "cp", "-R", exampleWheels(t), given+"/wheels")
		r := newThrowaway(t, given)
		r.sh("dpkg-deb --fsys-tarfile " + newDeb + " | tar -x -C /tmp --strip-components=4 ./usr/share/signalbox/first-task.sh")
		out := r.sh("PIP_NO_INDEX=1 PIP_FIND_LINKS=/mnt/wheels sh /tmp/first-task.sh " + newDeb)
		t.Log("\n" + out)
		_, shown, _ := strings.Cut(fencedBlock(t, "../../docs/reference/packages.md", "first-task.sh"), "\n")
		if withoutFigures(out) != withoutFigures(shown) {
			t.Errorf("the manual shows another output:\n%s", shown)
		}
		r.same("systemctl is-enabled signalbox; ls /tmp | grep -v systemd-private; ! pgrep -u nobody", "enabled\nfirst-task.sh")
		r.sh(asService+"console link", "http://127.0.0.1:7700/")
		r.findsTheService()

		r.sh("man signalbox | tr -s ' '", "\n 3 not found\n", "signalbox-serve(1)", "--data-dir string")
		r.sh("man signalbox-agents-create", "--brain-url", "signalbox agents create web-1 --json")
		r.sh("man signalbox-agents-create", "--brain-url")
		r.same("zcat /usr/share/man/man1/signalbox*.gz | groff -k -man -ww -z -Tutf8", "")
		r.sh("bash -c '. /usr/share/bash-completion/completions/signalbox; complete -p signalbox'", "__start_signalbox")
		r.sh("cat /usr/share/zsh/vendor-completions/_signalbox /usr/share/fish/vendor_completions.d/signalbox.fish",
			"#compdef signalbox", "complete -c signalbox")
		r.sh("cd /mnt/new/release && sha256sum --check SHA256SUMS", ".deb: OK")
	})

	t.Run("recovery", func(t *testing.T) {
		t.Parallel()
		onHost(t, "cp", buildLitestream(t), given+"/litestream")
		packageRecovery(newThrowaway(t, given))
	})

	t.Run("runners", func(t *testing.T) {
		t.Parallel()
		packageRunners(newThrowaway(t, given))
	})

	t.Run("joined daemons", func(t *testing.T) {
		t.Parallel()
		packageJoinedDaemons(newThrowaway(t, given))
	})

	t.Run("whole life", func(t *testing.T) {
		t.Parallel()
		onHost(t, "cp", "-R", firstReleasePacked(t, given+"/new/manual"), given+"/old")
		packageLife(t, newThrowaway(t, given))
	})
}

const (
	oldDeb = "/mnt/old/signalbox_0.0.0_" + runtime.GOARCH + ".deb"
	newDeb = "/mnt/new/release/signalbox_9.0.0_" + runtime.GOARCH + ".deb"

	asService = "runuser -u signalbox -- env PATH=/usr/local/bin:/usr/bin signalbox "
	// The first release does not find the service by itself.
	asOldService = asService + "--data-dir /var/lib/signalbox "
	editConfig   = `printf '[server]\nlisten = "127.0.0.1:7811"\n' >>/etc/signalbox/signalbox.toml`
	ownFiles     = "sha256sum /etc/signalbox/signalbox.toml /etc/signalbox/secret.key"
	serverPID    = "systemctl show --value -p MainPID signalbox"
	daemonPID    = "systemctl show --value -p MainPID signalbox-daemon"
)

func packageLife(t *testing.T, r *throwaway) {
	r.sh("dpkg -i "+oldDeb, "start it with: systemctl enable --now signalbox")
	r.isFreshlySetUp()
	r.sh(editConfig + "; systemctl enable --now signalbox")
	r.runs(firstReleaseCommit)
	task, files := r.work(asOldService, "before"), r.sh(ownFiles)
	r.sh("cd /tmp; cp /var/lib/signalbox/daemon.token .\n" + strings.NewReplacer("sudo -u signalbox-daemon ", "runuser -u signalbox-daemon -- ",
		"sudo ", "", "wss://signalbox.example.com", "ws://127.0.0.1:7811").Replace(fencedBlock(t, "../../docs/reference/daemon.md", "useradd")))

	// A mistake in a configuration fails no upgrade, and takes no service down.
	pids := r.sh(serverPID + "; " + daemonPID)
	r.sh("cd /etc/signalbox; echo 'lisen = 1' | tee -a signalbox.toml daemon.toml; dpkg -i "+newDeb,
		"server.lisen", "the old process of signalbox goes on", "the old process of signalbox-daemon goes on")
	r.same(serverPID+"; "+daemonPID, pids)
	r.runs(firstReleaseCommit)

	r.sh("sed -i /lisen/d /etc/signalbox/*.toml; dpkg -i "+newDeb, "restarted signalbox\n", "restarted signalbox-daemon\n")
	r.runs("v9.0.0")
	r.same("/proc/$("+daemonPID+")/exe version | cut -d' ' -f2; systemctl is-enabled signalbox signalbox-daemon", "v9.0.0\nenabled\nenabled")
	r.same(ownFiles, files)
	r.sh("ls /var/lib/signalbox; "+asService+"tasks show --project before "+task, "signalbox.db.pre-v", task)
	r.work(asService, "after")

	// What was stopped stays so. Without systemd's help the server finds the same secret and data.
	r.sh("systemctl stop signalbox-daemon signalbox; dpkg-reconfigure signalbox; ! systemctl is-active signalbox signalbox-daemon")
	r.sh("/usr/share/signalbox/serve.sh & until "+asService+"healthcheck; do kill -0 $!; sleep 0.1; done; stat -c 'runs as %U' /proc/$!\n"+
		asService+"audit verify; kill $!; wait $!", "runs as signalbox")

	r.sh("systemctl start signalbox signalbox-daemon; dpkg --remove signalbox")
	r.same("find /usr/bin /usr/lib/systemd /usr/share/man /etc/systemd -name 'signalbox*'; ! pgrep signalbox", "")
	r.same(ownFiles, files)

	r.sh("dpkg --purge signalbox; test ! -e /etc/signalbox/signalbox.toml", "kept /var/lib/signalbox;", "kept /etc/signalbox/secret.key")
	r.sh("mv /etc/signalbox/secret.key /tmp; dpkg -i "+newDeb+"; test ! -e /etc/signalbox/secret.key", "no new master secret was made")
	r.sh("mv /tmp/secret.key /etc/signalbox; systemctl start signalbox; "+asService+"audit verify; "+asService+"tasks show --project before "+task, task)
}

// packageRunners has runners that are enabled and running, only running, only enabled, and not the package's.
func packageRunners(r *throwaway) {
	r.sh("dpkg -i " + newDeb + `; systemctl start signalbox; mkdir /etc/signalbox-runner; cd /etc/signalbox-runner
for name in both running enabled foreign; do
  signalbox roomagents register $name --format env --out $name.env; install /bin/cat $name
done
cd /etc/systemd/system; mkdir signalbox-runner@foreign.service.d
printf '[Service]\nExecStart=\nExecStart=/bin/sleep infinity\n' >signalbox-runner@foreign.service.d/own.conf
systemctl enable signalbox-runner@both signalbox-runner@enabled
systemctl start signalbox-runner@both signalbox-runner@running signalbox-runner@foreign`)
	const pid = "systemctl show --value -p MainPID signalbox-runner@"
	foreign := r.sh(pid + "foreign")

	r.sh("dpkg -i "+newDeb, "restarted signalbox-runner@both", "restarted signalbox-runner@running")
	r.same("readlink /proc/$("+pid+"both)/exe /proc/$("+pid+"running)/exe; "+pid+"enabled", "/usr/bin/signalbox\n/usr/bin/signalbox\n0")

	r.sh("dpkg --remove signalbox")
	r.same("find /etc/systemd -type l -name 'signalbox*'; test -s /etc/signalbox-runner/both.env; ! pgrep signalbox", "")
	r.same(pid+"foreign", foreign)
}

// packageJoinedDaemons has the services that `daemon join` installs: one whose disk is away, and one with a mistake in its configuration.
// Their files are on another file system than /etc.
func packageJoinedDaemons(r *throwaway) {
	r.sh("dpkg -i " + newDeb + `; systemctl start signalbox
export HOME=/run/home; mkdir $HOME /srv/away /srv/mistaken
for name in mistaken away; do
  link=$(signalbox daemons invite $name | grep -o "http://[^']*")
  signalbox daemon join "$link" --content $name=/srv/$name --listen off --start service
done
systemctl stop signalbox-daemon-away; signalbox daemon join "$link" --start service
mv /srv/away /srv/drawer; echo 'lisen = 1' >>~/signalbox-daemon/mistaken/daemon.toml`)
	// At boot, systemd reads the units before it mounts that file system.
	r.same("mv /run/home /run/away; systemctl daemon-reload; systemctl show --value -p LoadState signalbox-daemon-away; mv /run/away /run/home", "loaded")
	const binaryOf = "readlink /proc/$(systemctl show --value -p MainPID signalbox-daemon-%s)/exe"

	r.sh("dpkg -i "+newDeb, "restarted signalbox-daemon-away", "lisen", "the old process of signalbox-daemon-mistaken.service goes on")
	r.same(fmt.Sprintf(binaryOf, "away"), "/usr/bin/signalbox")
	r.sh(fmt.Sprintf(binaryOf, "mistaken"), "(deleted)")

	removal := r.sh("dpkg --remove signalbox")
	r.same("find /etc/systemd -type l -name 'signalbox*'; ! pgrep signalbox", "")
	r.sh("dpkg -i " + newDeb + "; " + regexp.MustCompile(`systemctl enable .*-away.*`).FindString(removal))
	r.same(fmt.Sprintf(binaryOf, "away"), "/usr/bin/signalbox")
}

// TestInteropMakeInstall takes the last commit through a git URL, so it does not see what is not committed.
func TestInteropMakeInstall(t *testing.T) {
	t.Parallel()
	needThrowaway(t)
	given := t.TempDir()
	onHost(t, "install", releasedBinary(t, firstReleaseCommit), given+"/first-release")
	onHost(t, "git", "clone", "--quiet", "--depth=1", "file://"+onHost(t, "git", "rev-parse", "--show-toplevel"), given+"/clone")
	onHost(t, "make", "-C", given+"/clone", "VERSION=v9.0.0")
	r := newThrowaway(t, given)
	const inClone = "umask 077; make --silent -C /mnt/clone "

	const staged = " DESTDIR=/tmp/staged PREFIX=/opt/sb"
	r.sh(inClone+"install"+staged+"; cd /tmp/staged/opt/sb; bin/signalbox version; cat lib/systemd/system/*",
		"v9.0.0", "ExecStart=/opt/sb/bin/signalbox serve", "ExecStart=/opt/sb/bin/signalbox daemon")
	r.same("find /tmp/staged ! -perm -o+r; test ! -e /opt/sb; test ! -e /etc/signalbox; ! getent passwd signalbox", "")
	r.same("touch /tmp/staged/opt/sb/share/signalbox/signalbox.db; "+inClone+"uninstall"+staged+"; find /tmp/staged -type f -printf %f", "signalbox.db")

	r.sh(inClone+"install", "start it with: systemctl enable --now signalbox")
	r.isFreshlySetUp()
	r.sh("install /mnt/first-release /usr/local/bin/signalbox; " + editConfig + "; systemctl enable --now signalbox")
	task, files := r.work(asOldService, "before"), r.sh(ownFiles)

	r.sh(inClone + "install")
	r.runs(firstReleaseCommit)
	r.sh("systemctl restart signalbox; "+asService+"tasks show --project before "+task, task)
	r.runs("v9.0.0")
	r.work(asService, "after")

	r.sh("systemctl disable --now signalbox; " + inClone + "uninstall; test -s /var/lib/signalbox/signalbox.db")
	r.same("cd /usr/local; find bin lib/systemd share -name '*signalbox*'", "")
	r.same(ownFiles, files)
}

// findsTheService checks which commands reach the running service without being told to. It leaves the service stopped.
func (r *throwaway) findsTheService() {
	const (
		config = " --config /etc/signalbox/signalbox.toml"
		using  = "using the installed service in /var/lib/signalbox"
	)
	r.sh("signalbox projects create found", using)
	r.same("signalbox projects list 2>&1 >/dev/null", "")
	r.sh("cd $(mktemp -d); "+asService+"projects list", "found") // a working directory that is closed to that user
	r.sh("signalbox __complete tasks list --project f", "found")
	for _, flags := range []string{"", config} {
		r.sh("signalbox status"+flags+" || test $? = 8", "v9.0.0")
		r.sh("signalbox doctor"+flags+" || true", "Signalbox v9.0.0 runs at")
	}
	for _, command := range []string{"status", "doctor", "projects create no" + config} {
		r.same("runuser -u nobody -- signalbox "+command+" || test $? = 6",
			"signalbox: you may not read /var/lib/signalbox, the directory of the installed service, so run this with sudo")
	}

	// The copy stands for every binary that `make` or a test builds.
	for _, elsewhere := range []string{"cp /usr/bin/signalbox .; ./signalbox", "mkdir signalbox-data; signalbox", "ln -s unmounted signalbox-data; signalbox",
		"signalbox --data-dir ''", "SIGNALBOX_DATA_DIR= signalbox", "SIGNALBOX_SERVER= signalbox", "SIGNALBOX_API_KEY=key signalbox",
		"signalbox --config ''", "touch own.toml; signalbox --config own.toml"} {
		r.sh("cd $(mktemp -d); "+elsewhere+" projects create astray || test $? = 6", "cannot reach signalbox-data/signalbox.sock")
	}
	r.sh("cd $(mktemp -d); signalbox serve --listen 127.0.0.1:0 >log 2>&1 & " +
		`until grep -s "status --data-dir $PWD/signalbox-data" log; do kill -0 $!; sleep 0.1; done; kill $!; wait $!`)
	r.sh("signalbox backup /var/lib/signalbox/copy.db", using)
	for _, command := range []string{"restore /var/lib/signalbox/copy.db --yes", "upgrade rollback --yes", "tls init"} {
		r.sh("cd $(mktemp -d); signalbox "+command+" || true", "using ./signalbox-data; for the installed service, add --data-dir /var/lib/signalbox")
	}

	// The file counts, as the service reads it, and a mistake in it locks nobody out.
	r.sh(`cd /etc/signalbox; printf '[server]\nadmin_socket = "moved.sock"\n' >>signalbox.toml; systemctl restart signalbox
echo 'lisen = 1' >>signalbox.toml; signalbox projects list; sed -i /lisen/d signalbox.toml; signalbox backups create`, "found")

	r.sh("systemctl stop signalbox; signalbox status || test $? = 6", "systemctl status signalbox")
	r.sh("signalbox doctor || true", "No server answers for /var/lib/signalbox.", "The master secret matches")
	r.sh("signalbox db check; signalbox db vacuum; signalbox backups verify; signalbox upgrade rehearse", using, "restores and starts")
	r.same("find /var/lib/signalbox ! -user signalbox; test ! -e signalbox-data", "")
}

// isFreshlySetUp checks what a first installation leaves: private files, and no service enabled or started.
func (r *throwaway) isFreshlySetUp() {
	r.t.Helper()
	r.same("cd /etc/signalbox; stat -c '%a %U:%G %n' . signalbox.toml secret.key /var/lib/signalbox",
		"755 root:root .\n640 root:signalbox signalbox.toml\n600 root:root secret.key\n700 signalbox:signalbox /var/lib/signalbox")
	r.same("systemctl show -p ActiveState -p UnitFileState signalbox | sort", "ActiveState=inactive\nUnitFileState=disabled")
}

// runs checks that the service is that version, runs as its user, and listens where editConfig says.
func (r *throwaway) runs(version string) {
	r.t.Helper()
	r.sh("cd /proc/$("+serverPID+"); ./exe version; stat -c 'runs as %U' .; cat /var/lib/signalbox/addresses.json",
		"signalbox "+version, "runs as signalbox", "127.0.0.1:7811")
}

// work has an agent report tasks and answer commands in a new project, as the service's user. It returns one of the tasks.
func (r *throwaway) work(signalbox, project string) string {
	r.t.Helper()
	in := " --project " + project
	r.sh(signalbox + "projects create " + project)
	// On a busy machine the time may be over before the first event has left.
	task := r.sh("until " + signalbox + "tasks list --limit 1" + in + ` 2>/dev/null | grep -oP '^\w+:\K\S+'; do ` +
		signalbox + "bench agents --agents 1 --window 1 --duration 200ms --commands 2" + in + " >/tmp/bench 2>&1 || { cat /tmp/bench; exit 1; }; done")
	r.sh(signalbox+"commands list"+in, "completed")
	return task
}

// onHost runs a program outside of the throw-away root. What a make above this test was told is not passed on.
func onHost(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "MAKEFLAGS=")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, tail(out, 6000))
	}
	return strings.TrimSpace(string(out))
}

func makeDeb(t *testing.T, dist, version string, more ...string) {
	t.Helper()
	onHost(t, "make", append(more, "-C", "../..", "packages", "FORMATS=deb", "ARCHES="+runtime.GOARCH, "DIST="+dist, "VERSION="+version)...)
}

const firstReleaseCommit = "544f8da"

// firstReleasePacked is a directory with the deb of that binary, which had no package of its own. It is packed again only when
// deploy/ or the Makefile has changed; like any older package, it may have an older manual.
func firstReleasePacked(t *testing.T, manual string) string {
	t.Helper()
	binary := releasedBinary(t, firstReleaseCommit)
	packing := onHost(t, "sh", "-ec", "cd ../..; find deploy Makefile -type f -exec sha256sum {} + | sort | sha256sum")
	dir, err := usercache.Dir("deb-"+firstReleaseCommit+"-"+packing[:16], func(dir string) error {
		dist := t.TempDir()
		old := dist + "/signalbox-linux-" + runtime.GOARCH
		onHost(t, "install", binary, old)
		onHost(t, "cp", "-R", manual, dist)
		makeDeb(t, dist, "v0.0.0", "--assume-old="+old)
		onHost(t, "cp", "-R", dist+"/release/.", dir)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// exampleWheels downloads what deploy/first-task.sh installs with pip, once: a throw-away root has no network.
func exampleWheels(t *testing.T) string {
	t.Helper()
	script, err := os.ReadFile("../../deploy/first-task.sh")
	wanted := regexp.MustCompile(`pip install --no-compile (.*)`).FindSubmatch(script)
	if wanted == nil {
		t.Fatal("the script has no pip install: ", err)
	}
	name := fmt.Sprintf("wheels-%x", sha256.Sum256([]byte(onHost(t, "/usr/bin/python3", "--version")+string(wanted[1]))))
	dir, err := usercache.Dir(name[:24], func(dir string) error {
		onHost(t, "sh", "-ec", `/usr/bin/python3 -m venv "$0"; "$0/bin/pip" wheel --quiet --wheel-dir "$1" `+string(wanted[1]), t.TempDir(), dir)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// fencedBlock returns a block of a page, from the first command with sudo and the text on.
func fencedBlock(t *testing.T, page, text string) string {
	t.Helper()
	content, err := os.ReadFile(page)
	block := regexp.MustCompile(`(?m)^(?:\$ )?sudo .*` + regexp.QuoteMeta(text) + "[^`]*").Find(content)
	if block == nil {
		t.Fatalf("%s has no block with %q: %v", page, text, err)
	}
	return string(block)
}

// withoutFigures leaves what is the same in every run.
func withoutFigures(output string) string {
	return strings.Join(strings.Fields(regexp.MustCompile(`celery:\S+|[\d.]+ m?s\b|\d+`).ReplaceAllString(output, "")), " ")
}
