package offsite

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/s3"
)

// objects is a bucket, or a copy of one in a directory.
type objects interface {
	Get(ctx context.Context, name string) ([]byte, error)
	List(ctx context.Context, prefix string) ([]string, error)
	Put(ctx context.Context, name string, content []byte) error
	Remove(ctx context.Context, name string) error
	Close()
}

// OpenCopy reads a directory to which the bucket, its prefix or the installation's folder was copied. The Store's String is that
// folder's path. It returns nil if dir holds no off-site backups.
func OpenCopy(dir string, key secret.Text) (*Store, error) {
	folders := foldersIn(dir)
	if len(folders) == 0 {
		return nil, nil
	}
	otherKey := fault.New(fault.NotFound, "the kit does not have the encryption key of the off-site backups in %s; "+
		"use the kit from their time, or set SIGNALBOX_OFFSITE_ENCRYPTION_KEY_FILE", dir)
	s, err := newStore(key)
	if err != nil {
		return nil, otherKey
	}
	var own []string
	for _, folder := range folders {
		if folder == "." || path.Base(folder) == folderPrefix+s.keyID {
			own = append(own, filepath.Join(dir, folder))
		}
	}
	if len(own) == 0 {
		return nil, otherKey
	}
	if len(own) > 1 {
		return nil, fault.New(fault.Conflict, "%s holds several copies of the bucket; name one of %s", dir, strings.Join(own, ", "))
	}
	s.location, s.bucket = own[0], localCopy{os.DirFS(own[0])}
	return s, nil
}

// foldersIn finds installations' folders. dir itself may be one under any name.
func foldersIn(dir string) (found []string) {
	const maxDepth = 8
	root := os.DirFS(dir)
	_ = fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return nil // a disk may have closed directories, such as lost+found
		}
		parts, _ := fs.ReadDir(root, path.Join(name, dirDatabases))
		manifests, _ := fs.ReadDir(root, path.Join(name, dirManifests))
		isFolder := len(parts) > 0 && len(manifests) > 0
		if isFolder {
			found = append(found, name)
		}
		if isFolder || strings.Count(name, "/") >= maxDepth {
			return fs.SkipDir
		}
		return nil
	})
	return found
}

// localCopy is never written to: it may be the last copy.
type localCopy struct{ root fs.FS }

var errReadOnly = errors.New("a local copy of the bucket is only read")

func (localCopy) Put(context.Context, string, []byte) error { return errReadOnly }
func (localCopy) Remove(context.Context, string) error      { return errReadOnly }
func (localCopy) Close()                                    {}

func (c localCopy) Get(ctx context.Context, name string) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f, err := c.root.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, s3.ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, s3.MaxObject))
}

func (c localCopy) List(_ context.Context, prefix string) (names []string, err error) {
	err = fs.WalkDir(c.root, path.Dir(prefix), func(name string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && !d.IsDir() && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
		return err
	})
	return names, err
}
