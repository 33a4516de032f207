package backup

import (
	"archive/tar"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"signalbox/appliance/kit/fault"
)

// Named returns the listed backup with this file name, or NotFound.
func (d Directory) Named(name string) (File, error) {
	files, err := d.List()
	if err != nil {
		return File{}, err
	}
	for _, f := range files {
		if filepath.Base(f.Path) == name {
			return f, nil
		}
	}
	return File{}, fault.New(fault.NotFound, "there is no backup named %q", name)
}

// TarName is the file name for what WriteTar writes.
func (f File) TarName() string { return beside(filepath.Base(f.Path), ".tar") }

// WriteTar writes the backup as an archive that unpacks to what a restore takes. The database comes last, and Remove deletes
// it first, so an archive with a whole database lacks no attachment, even if the backup is pruned meanwhile.
func (f File) WriteTar(w io.Writer) error {
	root, err := os.OpenRoot(filepath.Dir(f.Path)) // on a share, a symbolic link must not lead to the server's other files
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	out, media := tar.NewWriter(w), beside(f.Path, suffixAttachments)
	shards, err := hexNames(media, 2)
	if err != nil {
		return err
	}
	for _, shard := range shards {
		names, err := hexNames(filepath.Join(media, shard), 2*sha256.Size-2)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := addToTar(out, root, filepath.Join(filepath.Base(media), shard, name)); err != nil {
				return err
			}
		}
	}
	if err := addToTar(out, root, filepath.Base(f.Path)); err != nil {
		return err
	}
	return out.Close()
}

func addToTar(out *tar.Writer, root *os.Root, name string) error {
	info, err := root.Lstat(name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", name)
	}
	in, err := root.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	if err := out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: info.Size(), ModTime: info.ModTime()}); err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return err
}
