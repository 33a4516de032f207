package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/kit/fault"
)

// ErrDamaged says that the database of a backup has changed since it was made.
var ErrDamaged = errors.New("the file is damaged: it does not match its checksum")

// Checksums say what a backup held when it passed its check. SQLite's own check would miss damage inside a value. They are zero
// for a plain copy of the database and for the backups of releases before 0.5.0.
type Checksums struct {
	Database    string          // SHA-256, in hex
	Attachments map[string]bool // their names, which are their checksums
}

func checksumsOf(ctx context.Context, path string) (c Checksums, err error) {
	if c.Database, err = digestOf(ctx, path); err != nil {
		return c, err
	}
	c.Attachments = map[string]bool{}
	err = eachAttachment(ctx, AttachmentDir(path), func(name string, _ *unix.Stat_t) { c.Attachments[name] = true })
	return c, err
}

// write uses the format of sha256sum, with the database first.
func (c Checksums) write(path string) error {
	var text strings.Builder
	file := filepath.Base(path)
	fmt.Fprintf(&text, "%s  %s\n", c.Database, file)
	for name := range c.Attachments {
		fmt.Fprintf(&text, "%s  %s\n", strings.Replace(name, "/", "", 1), filepath.Join(AttachmentDir(file), name))
	}
	return writeFile(beside(path, suffixChecksums), strings.NewReader(text.String()))
}

// ReadChecksums returns those of the backup at path.
func ReadChecksums(path string) (c Checksums, err error) {
	content, err := os.ReadFile(beside(path, suffixChecksums))
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	c.Attachments = map[string]bool{}
	for line := range strings.Lines(string(content)) {
		digest, _, _ := strings.Cut(line, " ")
		if c.Database == "" {
			c.Database = digest
		} else if len(digest) == 2*sha256.Size {
			c.Attachments[digest[:2]+"/"+digest[2:]] = true
		}
	}
	return c, err
}

// Compare returns ErrDamaged if the database should have another digest, which is in hex.
func (c Checksums) Compare(digest string) error {
	if c.Database != "" && c.Database != digest {
		return ErrDamaged
	}
	return nil
}

// CheckDatabase reads the database of the backup at path and compares it with its checksum, if it has one.
func CheckDatabase(ctx context.Context, path string) error {
	c, err := ReadChecksums(path)
	if err != nil || c.Database == "" {
		return err
	}
	digest, err := digestOf(ctx, path)
	if err != nil {
		return err
	}
	return c.Compare(digest)
}

// CheckBeforeRestore is CheckDatabase with a way out, since a damaged backup may be the only one. It leaves a file that is missing or
// cannot be read to the restore, which says more about it.
func CheckBeforeRestore(ctx context.Context, path string) error {
	if !errors.Is(CheckDatabase(ctx, path), ErrDamaged) {
		return ctx.Err()
	}
	return fault.New(fault.Corrupt, "%v. If no other backup will do, move %s away to use it as it is", ErrDamaged, beside(path, suffixChecksums))
}

// digestOf returns a file's SHA-256 in hex.
func digestOf(ctx context.Context, path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	sum := sha256.New()
	for ctx.Err() == nil {
		if _, err := io.CopyN(sum, f, 16<<20); errors.Is(err, io.EOF) {
			return hex.EncodeToString(sum.Sum(nil)), nil
		} else if err != nil {
			return "", err
		}
	}
	return "", ctx.Err()
}
