package litestream

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/config"
)

// OpenCopy opens a replica that was downloaded from a bucket to path, with its later generations beside it. It returns nil if there
// is none. Litestream arranges a directory differently from a bucket, so the files are first copied to work.
func OpenCopy(path, work, program string, env []string) (*Replica, error) {
	parent, base := filepath.Dir(path), filepath.Base(path)
	names, _ := fs.Glob(os.DirFS(parent), "*/000[0-9]/*.ltx") // generation/level/file
	ours := regexp.MustCompile(`^` + regexp.QuoteMeta(base) + `(-\d+)?/`)
	names = slices.DeleteFunc(names, func(name string) bool { return !ours.MatchString(name) })
	if len(names) == 0 {
		return nil, nil
	}
	staged := url.URL{Scheme: "file", Path: filepath.Join(work, base)}
	r, err := Open(&config.Config{Backup: config.Backup{LitestreamReplica: staged.String()}}, program, env)
	if err != nil {
		return nil, err
	}
	r.copyOf = path
	for _, name := range names {
		parts := strings.Split(name, "/")
		from := filepath.Join(parent, name)
		if err := copyDated(from, filepath.Join(work, parts[0], "ltx", parts[1][3:], parts[2])); err != nil {
			return nil, fmt.Errorf("copy %s: %w", from, err)
		}
	}
	return r, nil
}

// copyDated dates the copy by its LTX header. Litestream goes by the file's time, and that of a download would make an abandoned
// replica look newer than every backup.
func copyDated(from, to string) error {
	const timestampOffset = 32
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	var millis [8]byte
	if _, err := in.ReadAt(millis[:], timestampOffset); err != nil {
		return err
	}
	return writeDated(to, time.UnixMilli(int64(binary.BigEndian.Uint64(millis[:]))), func(out *os.File) error {
		_, err := io.Copy(out, in)
		return err
	})
}

// writeDated makes a file of a replica in a directory, with the time that Litestream is to go by.
func writeDated(path string, at time.Time, fill func(*os.File) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(fill(out), out.Close(), os.Chtimes(path, at, at))
}
