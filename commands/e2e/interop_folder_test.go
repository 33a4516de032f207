//go:build interop

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

// TestInteropFoldersWithAReleasedDaemon has a policy follow a folder between a released daemon and the present one.
func TestInteropFoldersWithAReleasedDaemon(t *testing.T) {
	releases := []string{"a70228d"}
	if os.Getenv("SIGNALBOX_LONG") != "" {
		releases = append(releases, "1194db88", "4ac1d0cb")
	}
	for _, release := range releases {
		for _, end := range []string{"box", "nas"} {
			t.Run(release+" at "+end, func(t *testing.T) {
				t.Parallel()
				followFolder(t, map[string]string{end: releasedBinary(t, release)}, release == "4ac1d0cb")
			})
		}
	}
}

func followFolder(t *testing.T, binaries map[string]string, listsVersions bool) {
	control := newProcess(t, buildBinary(t))
	control.start()
	var box, nas *daemonProcess
	for _, name := range []string{"box", "nas"} {
		box, nas = nas, bareMachine(t, control, name)
		if binaries[name] != "" {
			nas.binary = binaries[name]
		}
		nas.setUp(control, box)
		nas.start()
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	put := func(d *daemonProcess, name, text string) {
		check(os.MkdirAll(filepath.Dir(d.path("content", name)), 0o755))
		check(os.WriteFile(d.path("content", name), []byte(text), 0o644))
	}
	run := func(line string) string {
		t.Helper()
		out, err := control.cli(strings.Fields(line)...)
		if err != nil {
			t.Fatalf("signalbox %s: %v\n%s", line, err, out)
		}
		return string(out)
	}
	has := func(d *daemonProcess, name, want string) bool {
		got, _ := os.ReadFile(d.path("content", name))
		return string(got) == want
	}
	met := func(name, want string) {
		t.Helper()
		plan := ""
		if !testkit.Within(testkit.Timeout, func() bool {
			plan = strings.Join(strings.Fields(run("policies show keep --rescan")), "")
			return strings.Contains(plan, `"due":0,"met":1,"unmet":0,"waiting":0`) && has(nas, name, want)
		}) {
			t.Fatalf("%s is not %q at nas: %s", name, want, plan)
		}
	}
	for i := range 10 {
		put(box, fmt.Sprint("photos/", i), fmt.Sprint("picture ", i))
	}
	run("routes create way --from box --to nas --kind shared_directory --wait 2m")
	run("policies create keep --from box --all --copies 1 --on nas --refresh --keep-free 1MiB --enable --yes")
	met("photos/9", "picture 9")
	put(nas, "photos/notes.txt", "somebody else's")
	put(box, "photos/.DS_Store", "view")
	put(box, "photos/0", "edited")
	met("photos/0", "edited")
	check(os.Remove(box.path("content", "photos/1")))
	met("photos/1", "")
	if !has(nas, "photos/notes.txt", "somebody else's") || !has(nas, "photos/.DS_Store", "") {
		t.Error("a stray file was removed, or litter was copied")
	}
	listed := run("versions list photos")
	isCopyAsked := listsVersions || binaries["nas"] == ""
	if isCopyAsked && strings.Count(listed, `"job_id"`) != 2 || strings.Contains(listed, "too old") == listsVersions {
		t.Errorf("versions: %s", listed)
	}
}
