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

func TestForeignMounts(t *testing.T) {
	const table = `1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 0:40 / /tank rw - zfs tank rw
3 2 0:41 / /tank/tv rw - zfs tank/tv rw
4 2 0:42 / /tank/fast rw - zfs ssd/fast rw
5 2 0:43 / /tank/nas rw - nfs4 nas:/media rw
6 1 8:1 /home /srv/bound rw - ext4 /dev/sda1 rw
7 1 8:17 / /srv/second rw - ext4 /dev/sdb1 rw
8 1 8:1 /home /srv/hidden rw - ext4 /dev/sda1 rw
9 8 0:44 / /srv/hidden rw - fuse.sshfs nas: rw
`
	for top, want := range map[string]string{"/tank/": "fast nas", "/tank/tv/": "", "/srv/": "hidden second", "/srv/second/": ""} {
		if got := strings.Join(foreignMounts(table, top), " "); got != want {
			t.Errorf("below %s: got %q, want %q", top, got, want)
		}
	}
}
