//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

func TestEachPrintedTimeSelectsItsSnapshot(t *testing.T) {
	t.Parallel()
	d := newBackupDisk(t)
	repeated := time.Date(2025, 10, 26, 0, 30, 5, 3e8, time.UTC) // 02:30 in Berlin, and again an hour later
	times := []time.Time{repeated, repeated.Add(time.Millisecond), repeated.Add(time.Hour), repeated.Add(24 * time.Hour)}
	for i, at := range times {
		d.write("cv.txt", fmt.Sprint("version ", i))
		d.now = at
		d.take()
	}
	const berlin = "export TZ=Europe/Berlin; "
	printed := strings.Fields(d.exits(0, berlin+`signalbox snapshots list $COPY 2>/dev/null | tail -n +2 | cut -d' ' -f1`))
	if len(printed) != len(times) || printed[0] != "2025-10-27T01:30:05+01:00" {
		t.Fatalf("the times are %q", printed)
	}
	for i, at := range printed {
		d.exits(0, fmt.Sprintf(berlin+`signalbox snapshots extract $COPY --as-of %s --into %d; cat %[2]d/cv.txt`, at, i), fmt.Sprint("version ", len(times)-1-i))
	}
	d.exits(cli.ExitConflict, `signalbox snapshots ls $COPY --as-of 2020-01-01`, "the oldest is of 2025-10-26T09:30:05+09:00")
	d.exits(cli.ExitNotFound, `signalbox snapshots versions $COPY/misspelled`, "no snapshot has")
	d.exits(0, `signalbox snapshots list $COPY --limit 1`, "4 snapshots", "--cursor 1")
}

func TestTheServerAndTheDiskListAlike(t *testing.T) {
	r := newPhotosRig(t)
	r.write("Photos/2024/a.jpg", "edited")
	r.says(`mv Photos/2025/c.jpg Photos/2025/d.jpg; rm Photos/loose.jpg; mkdir Photos/many; cd Photos/many; for i in $(seq 600); do echo $i > $i; done`)
	r.says(`ln -s ../2024/a.jpg Photos/2025/link; find Photos -type f -exec touch -d '1 hour ago' {} +; signalbox folders run`)
	copied := testkit.Must(filepath.Glob(r.usb + "/*/Photos"))[0]
	for command, wanted := range map[string][]string{
		"list %s":                      {"ADDED", "601"},
		"ls %s/2025":                   {"d.jpg", "link -> ../2024/a.jpg"},
		"ls %s/many":                   {"599\n"},
		"diff %s":                      {"2025/d.jpg (was 2025/c.jpg)", "loose.jpg", "many/600"},
		"search %s OOSE":               {"deleted", "loose.jpg"},
		"versions %s/2024/a.jpg":       {"newest", "replaced"},
		"diff %s/loose.jpg --since 0s": nil,
	} {
		line := "signalbox snapshots " + command + " 2>/dev/null || echo failed"
		fromServer, fromDisk := r.says(fmt.Sprintf(line, "Photos"), wanted...), r.says("unset SIGNALBOX_DATA_DIR; "+fmt.Sprintf(line, copied))
		if fromServer != fromDisk || strings.Contains(fromServer, "failed") {
			t.Errorf("%s: the server lists\n%s\nand the disk\n%s", command, fromServer, fromDisk)
		}
	}
	r.says("signalbox snapshots diff Photos --as-of 2020-01-01; echo exit $?", "the oldest is of", fmt.Sprint("exit ", cli.ExitConflict))
	r.says("signalbox snapshots list "+r.usb, "one of the copies", copied)

	r.says(`signalbox snapshots extract Photos --into all && echo "differences: [$(rsync -aHAXnci --delete --exclude /.archive-control Photos/ all/)]"`, "differences: []")
	r.says(`signalbox snapshots extract Photos loose.jpg 2025 --into some`, "extracted")
	r.has("some/loose.jpg", "Photos/loose.jpg")
	r.has("some/2025/d.jpg", "Photos/2025/c.jpg")

	testkit.NoError(t, os.WriteFile(copied+"/2024/a.jpg", []byte("rotten"), 0o644))
	r.says(`signalbox snapshots extract Photos/2024 --into rest; echo exit $?; ls rest/2024`, "not extracted: 2024/a.jpg", "exit 1\nb.jpg\n")
}
