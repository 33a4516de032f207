// Package release tests the scripts of deploy/package that need no root.
package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

// sh runs a script in dir, with the source tree in $top and none of the user's git settings.
func sh(t *testing.T, dir, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "GIT_CONFIG_NOSYSTEM=1", "top=" + testkit.Must(filepath.Abs("../.."))}
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

func TestVersionsFromTarballToRelease(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	const (
		commit = "; git add .; git -c user.name=a -c user.email=a@example.com commit -qm change"
		show   = `; v=$(sh "$top/deploy/package/version.sh"); echo $v $(sh "$top/deploy/package/version.sh" $v 1800000000)`
	)
	dir := t.TempDir()
	for _, step := range []struct{ script, want string }{
		{"echo 0.3.0-dev >VERSION; touch source", "0.3.0-dev 0.3.0-dev.1800000000"},
		{"git init -q" + commit, "0.3.0-dev+COMMIT 0.3.0-dev.1800000000"},
		{`git clone -q --depth 1 --no-tags "file://$PWD" .git/shallow; cd .git/shallow`, "0.3.0-dev+COMMIT 0.3.0-dev.1800000000"},
		{"echo 0.3.0 >VERSION" + commit, "0.3.0 0.3.0"},
		{"mkdir .git/tarball; git archive HEAD | tar -xf - -C .git/tarball; cd .git/tarball", "0.3.0 0.3.0"},
		{"echo >>source", "0.3.0+COMMIT.dirty 0.3.0.1800000000"},
		{"true" + commit, "0.3.0+COMMIT 0.3.0.1800000000"},
	} {
		if got := regexp.MustCompile(`\+[0-9a-f]+`).ReplaceAllString(sh(t, dir, step.script+show), "+COMMIT"); got != step.want {
			t.Errorf("after %s: got %s, want %s", step.script, got, step.want)
		}
	}
}

// packageVersion is the version inside the package of a binary that was committed at the Unix time.
func packageVersion(t *testing.T, format, binary, time string) string {
	t.Helper()
	return sh(t, t.TempDir(), `echo 0.4.0-dev >VERSION; script=$top/deploy/package/version.sh
		sh "$script" --format `+format+` "$(sh "$script" `+binary+` `+time+`)"`)
}

func TestPackageVersionsAgreeWithTheBinary(t *testing.T) {
	for _, c := range []struct{ binary, deb, apk string }{
		{"0.4.0-dev+7aa6635.dirty", "0.4.0~dev.18", "0.4.0_pre18"},
		{"v1.0.0-rc.1", "1.0.0~rc.1.18", "1.0.0_pre18"},
		{"v9.0.0", "9.0.0", "9.0.0"},
		{"0.4.0+7aa6635", "0.4.0.18", "0.4.0.18"},
		{"nightly", "0.4.0~dev.18", "0.4.0_pre18"},
	} {
		for format, want := range map[string]string{"deb": c.deb, "rpm": c.deb, "apk": c.apk} {
			got := packageVersion(t, format, c.binary, "18")
			if got != want {
				t.Errorf("the %s of %s has the version %s, want %s", format, c.binary, got, want)
			}
		}
	}
}

func TestPackageVersionsSortInTheOrderOfReleases(t *testing.T) {
	if _, err := exec.LookPath("dpkg"); err != nil {
		t.Skip("needs dpkg")
	}
	ascending := []string{
		// Packages of 0.3.0-dev and early ones of 0.4.0-dev were numbered after the release before them.
		"0.2.0.1900000000", "0.3.0", "0.3.0.1900000000",
		packageVersion(t, "deb", "0.4.0-dev+fffffff", "1800000000"),
		packageVersion(t, "deb", "0.4.0-dev+0000000", "1800000001"),
		packageVersion(t, "deb", "0.4.0-rc1", "1800000002"),
		packageVersion(t, "deb", "0.4.0", "1800000003"),
		packageVersion(t, "deb", "0.4.0+0000000", "1800000004"),
		packageVersion(t, "deb", "0.4.1-dev", "1800000005"),
	}
	for i, newer := range ascending[1:] {
		out, err := exec.Command("dpkg", "--compare-versions", ascending[i], "lt", newer).CombinedOutput()
		if err != nil || len(out) > 0 {
			t.Errorf("%s must sort below %s: %v %s", ascending[i], newer, err, out)
		}
	}
}

func TestTheInstalledManualHasItsFiles(t *testing.T) {
	dir := t.TempDir()
	sh(t, dir, `mkdir man1; touch man1/signalbox.1.gz signalbox _signalbox signalbox.fish THIRD_PARTY_NOTICES.txt
		cd "$top"; sh deploy/package/stage.sh "$HOME/signalbox" "$HOME" /usr "$HOME/usr"`)
	doc := dir + "/usr/share/doc/signalbox"
	sh(t, doc, `ls THIRD_PARTY_NOTICES.txt SECURITY.md docs/openapi.json deploy/grafana/signalbox.json deploy/prometheus/alerts.yml
		cd deploy/compose/worker; ls Dockerfile requirements.txt tasks.py ../../signalbox-celery/signalbox_celery.py`)
	compose := sh(t, doc, "cat deploy/compose/compose.yaml")
	if strings.Count(compose, "image: signalbox\n") != 2 || strings.Count(compose, "build:") != 1 || strings.Contains(compose, "../..") {
		t.Errorf("the compose file must use the image, as there is no source tree:\n%s", compose)
	}
}
