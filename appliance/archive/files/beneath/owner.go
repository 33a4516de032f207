package beneath

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// ControlDir is the directory of this product's own files in every root (archive 7.1).
const ControlDir = ".archive-control"

// OwnerFile says whose a root is.
const OwnerFile = ControlDir + "/owner"

const (
	maxOwner   = 1024 // bytes of an owner file
	maxOwnerID = 255
	ownPerm    = 0o600
	ownDirPerm = 0o700
	ofDaemon   = "daemon " // before the daemon's ID, in the second line
	ofMark     = "mark "   // before a random value, in the third line
)

// Owner is whom a root belongs to. Root IDs are alike on many machines, so the daemon is named too. The zero value is
// nobody.
type Owner struct {
	Root   string // root ID
	Daemon string // client ID of the daemon; empty in a file that an early version wrote
}

// ErrOtherDaemon is in the chain when a root has the right ID and belongs to another daemon: its disk comes from another
// machine, or two daemons were given one directory.
var ErrOtherDaemon = errors.New("root belongs to another daemon")

// Claim binds the root to its owner through the owner file in ControlDir. A root that is used for the first time gets the
// file when create is set; pass create only then, because a root known from before that has none is most likely an empty
// mount point. A missing file, one with another root ID, or one of another daemon is UNAVAILABLE, and nothing is written;
// only a file without a daemon is completed when the root is known from before. After Claim, Verify also looks for the file.
func (r *Root) Claim(o Owner, create bool) error {
	if err := o.check(); err != nil {
		return err
	}
	err := r.checkOwner(o)
	switch {
	case create && errors.Is(err, ErrNoOwner):
		if err = r.writeOwner(o, random(), false); err == nil || CodeOf(err) == PathConflict {
			err = r.checkOwner(o)
		}
	case !create && errors.Is(err, errNoDaemon):
		if err = r.writeOwner(o, "", true); err == nil {
			err = r.checkOwner(o)
		}
	}
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.owner = o
	r.mu.Unlock()
	return nil
}

// Accept hands a root of another daemon over to o, for an operator who moved its disk. The root ID must be the one in the
// owner file; a root without that file gets one, so the caller must know that it is no empty mount point. It returns whom the
// root belonged to. The other daemon finds it taken.
func (r *Root) Accept(o Owner) (was Owner, err error) { return r.accept(o, false) }

// TakeOver is Accept also for a directory that is marked with another root ID, as after it was renamed.
func (r *Root) TakeOver(o Owner) (was Owner, err error) { return r.accept(o, true) }

func (r *Root) accept(o Owner, anyRoot bool) (was Owner, err error) {
	if err := o.check(); err != nil {
		return was, err
	}
	if was, err = r.Owner(); err != nil {
		return was, err
	}
	err = r.checkOwner(o)
	if errors.Is(err, ErrOtherDaemon) || errors.Is(err, errNoDaemon) || errors.Is(err, ErrNoOwner) || anyRoot && was.Root != o.Root {
		err = r.writeOwner(o, random(), true)
	}
	if CodeOf(err) == NoSpace && was.Root == o.Root {
		err = r.overwriteOwner(o, random())
	}
	return was, err
}

func (o Owner) check() error {
	for _, f := range []struct{ what, id string }{{"root ID", o.Root}, {"daemon ID", o.Daemon}} {
		if f.id == "" || len(f.id) > maxOwnerID || strings.ContainsFunc(f.id, func(c rune) bool { return c < 0x20 || c == 0x7f }) {
			return &Error{Code: InvalidArgument, Op: OpVerify, Path: OwnerFile,
				Err: fmt.Errorf("%s must be 1 to %d bytes without control characters", f.what, maxOwnerID)}
		}
	}
	return nil
}

// Owner returns what the owner file says; the zero Owner when there is no such file.
func (r *Root) Owner() (Owner, error) {
	b, err := r.ReadFile(OwnerFile, maxOwner)
	if err != nil {
		if IsNotFound(err) {
			err = nil
		}
		return Owner{}, err
	}
	root, rest, _ := strings.Cut(string(b), "\n")
	line, _, _ := strings.Cut(rest, "\n")
	id, _ := strings.CutPrefix(line, ofDaemon)
	return Owner{Root: root, Daemon: id}, nil
}

// Mark returns the value that the root got when it was first claimed or last accepted; "" if an earlier version did that.
// NOT_FOUND: there is no owner file.
func (r *Root) Mark() (string, error) {
	b, err := r.ReadFile(OwnerFile, maxOwner)
	_, mark, _ := strings.Cut(string(b), "\n"+ofMark)
	return strings.TrimSpace(mark), err
}

// ErrNoOwner is in the chain when a root has no owner file.
var ErrNoOwner = errors.New("no owner file: the file system that belongs here may not be mounted")

var errNoDaemon = errors.New("its owner file names no daemon")

func (r *Root) checkOwner(o Owner) error {
	found, err := r.Owner()
	switch {
	case err != nil:
		return err
	case found == Owner{}:
		err = ErrNoOwner
	case found.Root != o.Root:
		err = fmt.Errorf("root belongs to %q, expected %q", found.Root, o.Root)
	case found.Daemon == "":
		err = errNoDaemon
	case found.Daemon != o.Daemon:
		err = fmt.Errorf("%w: %q of daemon %s, not of %s", ErrOtherDaemon, found.Root, found.Daemon, o.Daemon)
	default:
		return nil
	}
	return &Error{Code: Unavailable, Op: OpVerify, Path: OwnerFile, Err: err, root: r}
}

func (o Owner) text(mark string) []byte {
	text := o.Root + "\n" + ofDaemon + o.Daemon + "\n"
	if mark != "" {
		text += ofMark + mark + "\n"
	}
	return []byte(text)
}

// overwriteOwner needs no new block, so a full disk can be taken over. The file is smaller than a sector and its first line stays,
// so after a crash the root can be accepted again.
func (r *Root) overwriteOwner(o Owner, mark string) error {
	f, err := r.OpenWrite(OwnerFile)
	if err != nil {
		return err
	}
	text := o.text(mark)
	_, err = f.WriteAt(text, 0)
	if err == nil {
		err = f.Truncate(int64(len(text)))
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func (r *Root) writeOwner(o Owner, mark string, replace bool) error {
	if _, err := r.MkdirAll(ControlDir, ownDirPerm); err != nil {
		return err
	}
	rename := r.Replace
	if !replace {
		rename = func(temp, name string) error {
			err := r.RenameNoReplace(temp, r, name)
			if IsUnsupported(err) {
				return fmt.Errorf("%w (%w)", ErrNoSafeRename, err)
			}
			return err
		}
	}
	if err := r.writeFile(OwnerFile, o.text(mark), rename); err != nil {
		return err
	}
	_, err := r.SyncDir("")
	return err
}

// WriteFile writes a private file of this product. Also after a power cut, the name has what it had before, or all of content.
func (r *Root) WriteFile(name string, content []byte) error {
	return r.writeFile(name, content, r.Replace)
}

func (r *Root) writeFile(name string, content []byte, rename func(temp, name string) error) error {
	temp := name + ".tmp-" + random()
	f, err := r.Create(temp, ownPerm)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(content, 0); err == nil {
		err = f.Sync()
	}
	if err = cmp.Or(err, f.Close()); err == nil {
		err = rename(temp, name)
	}
	if err != nil {
		return errors.Join(err, IgnoreNotFound(r.Unlink(temp)))
	}
	_, err = r.SyncDir(path.Dir(name))
	return err
}

// ReadFile reads a whole regular file of at most limit bytes; a longer one is FILESYSTEM_LIMIT and is not read.
func (r *Root) ReadFile(name string, limit int64) ([]byte, error) {
	b, _, err := r.ReadFileStat(name, limit)
	return b, err
}

// ReadFileStat is ReadFile with the description of the file that was opened, taken before it was read.
func (r *Root) ReadFileStat(name string, limit int64) ([]byte, Stat, error) {
	f, err := r.Open(name)
	if err != nil {
		return nil, Stat{}, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, st, err
	}
	if st.Size > limit {
		return nil, st, &Error{Code: FilesystemLimit, Op: OpRead, Path: name, Err: fmt.Errorf("%d bytes, at most %d are read", st.Size, limit)}
	}
	b := make([]byte, st.Size)
	n, err := f.ReadAt(b, 0)
	if err == io.EOF {
		err = nil
	}
	return b[:n], st, err
}

func random() string {
	var b [8]byte
	rand.Read(b[:])
	return hex.EncodeToString(b[:])
}
