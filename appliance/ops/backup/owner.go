package backup

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Mark says whose schedule made a backup. It is zero for one that a person made or keeps.
type Mark struct {
	Epoch string // of the database
	Owner string // the server, whatever database it had; "" in the marks of early versions
}

func readMark(backup string) (m Mark) {
	content, _ := os.ReadFile(beside(backup, suffixMark)) // in doubt it is a person's
	m.Epoch, m.Owner, _ = strings.Cut(strings.TrimSpace(string(content)), "\n")
	return m
}

func (m Mark) write(backup string) error {
	return writeFile(beside(backup, suffixMark), strings.NewReader(m.Epoch+"\n"+m.Owner+"\n"))
}

// owns reports whether the schedule that writes the mark m wrote the other one.
func (m Mark) owns(other Mark) bool {
	if other.Owner == "" {
		return other.Epoch != "" && other.Epoch == m.Epoch
	}
	return other.Owner == m.Owner
}

// Owner is the name under which the server with this state file marks its backups; "" when it has none yet.
func Owner(stateFile string) string { return readState(stateFile).Owner }

// LastDir is where the server of a data directory last scheduled its backups; "" if that is unknown. A copy of the data directory gets
// no answer, since those backups are the original's.
func LastDir(stateFile string) string {
	saved := readState(stateFile)
	if saved.Home != HomeOf(filepath.Dir(stateFile)) || !filepath.IsAbs(saved.Dir) {
		return ""
	}
	return saved.Dir
}

// takeOwner returns the server's name and its home, given what was saved. A copy of a data directory holds the name of the
// original, which may still run; so a new home takes a new name, unless the backups lie within it and came along.
func takeOwner(saved state, dataDir, backups string) (owner, home string) {
	home = HomeOf(dataDir)
	if saved.Owner != "" && (saved.Home == home || liesWithin(dataDir, backups)) {
		return saved.Owner, home
	}
	return rand.Text(), home
}

// liesWithin reports whether a copy of dir has a sub of its own. A symbolic link or a mount may lead the copy to the original's.
func liesWithin(dir, sub string) bool {
	dir, _ = filepath.Abs(dir)
	dir, err1 := filepath.EvalSymlinks(dir)
	sub, err2 := filepath.EvalSymlinks(sub)
	var outer, inner unix.Stat_t
	return errors.Join(err1, err2, unix.Stat(dir, &outer), unix.Stat(sub, &inner)) == nil &&
		strings.HasPrefix(sub, dir+"/") && outer.Dev == inner.Dev
}

// HomeOf tells a directory from its copies, as far as that can be done. The host's name would not do: a container gets a
// new one whenever it is made again.
func HomeOf(dir string) string {
	machine, _ := os.ReadFile("/etc/machine-id") // a container has none
	var st unix.Stat_t
	_ = unix.Stat(dir, &st)
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(machine, st.Ino)))
}
