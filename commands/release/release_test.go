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
		released = "appliance/e2e/testdata/released"
		list     = " >>" + released + "/releases.txt"
		commit   = "; git add .; git -c user.name=a -c user.email=a@example.com commit -qm change"
		show     = `; v=$(sh "$top/deploy/package/version.sh"); echo $v $(sh "$top/deploy/package/version.sh" $v 1800000000)`
	)
	dir := t.TempDir()
	for _, step := range []struct{ script, want string }{
		{"mkdir -p " + released + "; echo 0.3.0-dev >VERSION; echo 0.2.0 schema" + list, "0.3.0-dev 0.2.0.1800000000"},
		{"git init -q" + commit, "0.3.0-dev+COMMIT 0.2.0.1800000000"},
		{"echo 0.3.0 >VERSION; echo 0.3.0 schema" + list + commit, "0.3.0 0.3.0"},
		{"mkdir .git/tarball; git archive HEAD | tar -xf - -C .git/tarball; cd .git/tarball", "0.3.0 0.3.0"},
		{"echo" + list, "0.3.0+COMMIT.dirty 0.3.0.1800000000"},
		{"true" + commit, "0.3.0+COMMIT 0.3.0.1800000000"},
	} {
		if got := regexp.MustCompile(`\+[0-9a-f]+`).ReplaceAllString(sh(t, dir, step.script+show), "+COMMIT"); got != step.want {
			t.Errorf("after %s: got %s, want %s", step.script, got, step.want)
		}
	}
}

func TestTheInstalledManualHasItsFiles(t *testing.T) {
	dir := t.TempDir()
	sh(t, dir, `mkdir man1; touch man1/signalbox.1.gz signalbox _signalbox signalbox.fish THIRD_PARTY_NOTICES.txt
		cd "$top"; sh deploy/package/stage.sh "$HOME/signalbox" "$HOME" /usr "$HOME/usr"`)
	doc := dir + "/usr/share/doc/signalbox"
	sh(t, doc, `ls THIRD_PARTY_NOTICES.txt SECURITY.md docs/openapi.json deploy/grafana/signalbox.json deploy/prometheus/alerts.yml
		cd deploy/compose/worker; ls Dockerfile requirements.txt tasks.py`)
	compose := sh(t, doc, "cat deploy/compose/compose.yaml")
	if strings.Count(compose, "image: signalbox\n") != 2 || strings.Count(compose, "build:") != 1 || strings.Contains(compose, "../..") {
		t.Errorf("the compose file must use the image, as there is no source tree:\n%s", compose)
	}
}
