package rsync

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestAKeyThatAVolumeOpenedToItsGroupIsClosedForSSH(t *testing.T) {
	for dirMode, want := range map[fs.FileMode]fs.FileMode{0o770 | fs.ModeSetgid: 0o600, 0o770: 0o660} {
		dir := t.TempDir()
		key := Key{File: filepath.Join(dir, "key")}
		if err := errors.Join(os.Chown(dir, -1, os.Getegid()), os.Chmod(dir, dirMode), os.WriteFile(key.File, nil, 0o600),
			os.Chmod(key.File, 0o660), writeLogin(t.TempDir(), nil, key)); err != nil {
			t.Fatal(err)
		}
		if st, err := os.Stat(key.File); err != nil || st.Mode() != want {
			t.Errorf("in a directory of mode %v: %v, %v", dirMode, st, err)
		}
	}
}
