package beneath

import (
	"slices"
	"strings"
	"testing"
)

func FuzzMountPoints(f *testing.F) {
	for _, point := range []string{"/mnt/disk", "/mnt/my disk\n2", `/mnt/\040`, "/a - autofs b"} {
		f.Add(point)
	}
	escape := strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)
	f.Fuzz(func(t *testing.T, point string) {
		line := "36 35 98:0 / " + escape.Replace(point) + " rw shared:1 - ext4 /dev/sda1 rw\n"
		got := mountPoints(line + "37 35 0:40 / /mnt/auto rw - autofs systemd-1 rw\ncut short\n" + line)
		if !slices.Equal(got, []string{point}) {
			t.Errorf("got %q, want only %q", got, point)
		}
	})
}
