//go:build interop

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/testkit"
)

// TestInteropConsoleFolders gets a deleted file back, and then all files after ransomware, on a desktop and on a phone.
func TestInteropConsoleFolders(t *testing.T) {
	t.Parallel()
	s := newConsoleSite(t, browser.Start(t), directly)
	m := machines{t, s.server}
	home, usb := m.add(), onAnotherDevice(t, s.server.dir)
	documents, good := home+"/Documents and letters", t.TempDir()
	run := func(line string) string {
		out, _ := m.on(home, "signalbox folders "+line+" --machine desk --data-dir "+s.server.dir).CombinedOutput()
		return string(out)
	}
	backUp := func(want string) {
		t.Helper()
		if out := run("run"); !strings.Contains(out, want) {
			t.Fatalf("want %q in\n%s", want, out)
		}
	}
	write := func(name, text string) {
		testkit.NoError(t, os.MkdirAll(filepath.Dir(documents+"/"+name), 0o755), os.WriteFile(documents+"/"+name, []byte(text), 0o644))
	}
	rsync := func(args ...string) string {
		return string(testkit.Must(exec.Command("rsync", append([]string{"-a", "--delete", "--exclude=/.archive-control"}, args...)...).Output()))
	}

	// The accents are composed as macOS does it.
	const resume = "Bewerbungen/2026/Universite\u0301 de Montre\u0301al, de\u0301partement d’informatique/Entwürfe/Re\u0301sume\u0301 (final, wirklich).txt"
	for i := range 120 {
		photo := fmt.Sprintf("Photos/IMG_%04d_a_long_name_without_any_place_at_which_a_line_could_break.jpeg", i)
		write(photo, strings.Repeat(fmt.Sprint(i), 900))
		testkit.NoError(t, os.Chtimes(documents+"/"+photo, time.Time{}, time.Now().AddDate(0, -i, 0)))
	}
	write("請求書 <2026> & more.txt", "paid")
	if out := run("add '" + documents + "' --separate-disks --to " + usb); !strings.Contains(out, "backed up") {
		t.Fatal(out)
	}
	for _, draft := range []string{"first draft", "second draft", "third draft"} {
		write(resume, draft)
		backUp("safe as of")
	}
	favours := browser.Favours{
		"delete": func([]string) any {
			testkit.NoError(t, os.Remove(documents+"/"+resume))
			backUp("safe as of")
			return nil
		},
		"read": func([]string) any { return string(testkit.Must(os.ReadFile(documents + "/" + resume))) },
		"encrypt": func([]string) any {
			backUp("safe as of")
			rsync(documents+"/", good)
			for _, photo := range testkit.Must(filepath.Glob(documents + "/Photos/*")) {
				testkit.NoError(t, os.Remove(photo), os.WriteFile(photo+".locked", []byte("secret "+photo), 0o644))
			}
			backUp("many files")
			write("Bewerbungen/a letter of today.txt", "mine")
			backUp("many files")
			return nil
		},
		"differences": func([]string) any { return rsync("-nci", good+"/", documents) },
	}
	for _, width := range []int{1280, 390} {
		given := map[string]any{"width": width, "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}
		s.play(t, "folders.js#deletedFile", given, favours)
		s.play(t, "folders.js#ransomware", given, favours)
	}
	s.play(t, "folders.js#setUp", map[string]any{"width": 390, "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}, nil)
}
