package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Secret says where a command puts a secret that is shown only once.
type Secret struct {
	Path string // empty for stdout
	// Replace returns the command line that gets past a lost secret.
	Replace func(id string) string
	// AllowRedirect turns the refusal of "> FILE" into a warning, for a command that was released without it.
	AllowRedirect bool
}

// matchFile returns the one of found whose secret the file holds, or nothing if both are missing. It repairs nothing: a new
// credential in place of a revoked one would undo the revocation, and a file of unknown origin may be a secret's only copy.
func (s *Secret) matchFile(what string, found []Existing) ([]Existing, error) {
	text, err := s.read()
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0 && text == "":
		return nil, s.removeEmpty()
	case len(found) == 0:
		return nil, Exitf(ExitConflict, "%s exists, but %s does not: it was revoked or renamed, or the file belongs to something else; "+
			"remove the file to create a new one", s.Path, what)
	}
	for _, e := range found {
		if strings.TrimSpace(text) != "" && strings.Contains(text, e.Marker) {
			return []Existing{e}, nil
		}
	}
	return nil, Exitf(ExitConflict, "%s exists, but %s does not hold its secret, which cannot be shown again; for a new one, "+
		"remove the file if it is there and run `%s`", what, s.Path, "signalbox "+s.Replace(found[0].ID))
}

// read returns "" for a file that is missing.
func (s *Secret) read() (string, error) {
	info, err := os.Stat(s.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err == nil && !info.Mode().IsRegular() {
		return "", Usagef("--out: %s is not a file", s.Path)
	}
	return ReadTextFile("--out", s.Path, MaxTextFile)
}

// removeEmpty removes what a command leaves when it is killed before it has asked the server.
func (s *Secret) removeEmpty() error {
	info, err := os.Lstat(s.Path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > 0 {
		return nil
	}
	if err := os.Remove(s.Path); err != nil {
		return Usagef("--out: %w", err)
	}
	return nil
}

// checkStdout refuses "> FILE" on the first run, because on the second the shell empties the file before this program starts.
func (s *Secret) checkStdout(o *Options) error {
	switch {
	case !s.AllowRedirect && o.Stdio.outIsTruncatedFile():
		return Usagef("--if-missing: the shell empties the file after > on every run, and the secret is printed only once; use --out FILE")
	case !o.Stdio.IsTerminal && !o.JSON:
		o.Out.Say("warning: only the first run prints the secret; to save it in a file, use --out FILE")
	}
	return nil
}

// outIsTruncatedFile tells "> FILE" from a script's log, which has content, is appended to, or gets stderr too.
func (s Stdio) outIsTruncatedFile() bool {
	out, ok := s.Out.(*os.File)
	if !ok {
		return false
	}
	info, err := out.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() > 0 {
		return false
	}
	if stderr, ok := s.Err.(*os.File); ok {
		other, err := stderr.Stat()
		if err == nil && os.SameFile(info, other) {
			return false
		}
	}
	flags, err := unix.FcntlInt(out.Fd(), unix.F_GETFL, 0)
	return err == nil && flags&unix.O_APPEND == 0
}

// CreatePrivate creates the file of --out, with mode 0600.
func CreatePrivate(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, Exitf(ExitConflict, "%s exists already; it was left as it is, and no key was created", path)
	}
	if err != nil {
		return nil, Usagef("--out: %w", err)
	}
	return file, nil
}

// SaveSecret calls create and, unless path is empty, writes the secret to a new file. The file is created first, so that no
// secret is issued that cannot be saved.
func SaveSecret(path string, create func() (string, error)) error {
	if path == "" {
		_, err := create()
		return err
	}
	file, err := CreatePrivate(path)
	if err != nil {
		return err
	}
	secret, err := create()
	if err != nil {
		return errors.Join(err, file.Close(), os.Remove(path))
	}
	_, err = file.WriteString(secret + "\n")
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return fmt.Errorf("it was created, but its secret was not saved: %w", errors.Join(err, os.Remove(path)))
	}
	return nil
}

// lockDirectory makes commands take turns, so that none takes the file that another is about to fill for a leftover. Where
// the directory cannot be locked, it goes without.
func lockDirectory(path string) (unlock func()) {
	dir, err := os.Open(path)
	if err != nil {
		return func() {}
	}
	for errors.Is(unix.Flock(int(dir.Fd()), unix.LOCK_EX), unix.EINTR) {
	}
	return func() { _ = dir.Close() }
}
