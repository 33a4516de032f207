package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/kit/fsync"
)

// FindingKind is a kind of trouble with a database's content, and the suffix of the file that records it.
type FindingKind string

// The kinds.
const (
	Damaged     FindingKind = ".damaged"
	AuditBroken FindingKind = ".audit-broken"
)

var findingKinds = []FindingKind{Damaged, AuditBroken}

// Finding is trouble that was found in a database, and that no check has ruled out since.
type Finding struct {
	At     time.Time
	Detail string // "" if the disk had no room for it
}

// Findings keeps findings in files beside the database, which may itself be unwritable. An empty file counts, so a full disk
// loses only the detail. Only the holder of the database's lock may change them. Safe for concurrent use.
type Findings struct {
	database string

	mu      sync.Mutex
	unsaved map[FindingKind]Finding
	noted   map[FindingKind]int
}

// NewFindings returns the findings of the database at the path.
func NewFindings(database string) *Findings {
	return &Findings{database: database, unsaved: map[FindingKind]Finding{}, noted: map[FindingKind]int{}}
}

// Get returns nil if there is no such finding.
func (f *Findings) Get(kind FindingKind) *Finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	if found, ok := f.unsaved[kind]; ok {
		return &found
	}
	info, err := os.Stat(f.database + string(kind))
	if err != nil {
		return nil
	}
	detail, _ := os.ReadFile(f.database + string(kind))
	return &Finding{At: info.ModTime(), Detail: briefDetail(string(detail))}
}

func briefDetail(text string) string {
	return fmt.Sprintf("%.200s", strings.Join(strings.Fields(text), " "))
}

// Note records a finding, unless one of its kind is recorded. After an error it may last only as long as f.
func (f *Findings) Note(kind FindingKind, detail string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noted[kind]++
	path, detail := f.database+string(kind), briefDetail(detail)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err == nil {
		giveToOwner(path, f.database)
		_, err = fmt.Fprintln(file, detail)
		err = errors.Join(err, file.Sync(), file.Close(), fsync.Path(filepath.Dir(path)))
	}
	if err != nil {
		f.unsaved[kind] = Finding{At: time.Now(), Detail: detail}
		return fmt.Errorf("record the finding: %w", err)
	}
	return nil
}

// BeginCheck returns the function that ends a finding once the check has passed. What was noted meanwhile stays: the check may
// have been past that place.
func (f *Findings) BeginCheck(kind FindingKind) (passed func() error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.noted[kind]
	return func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.noted[kind] != before {
			return nil
		}
		delete(f.unsaved, kind)
		return removeIfThere(f.database + string(kind))
	}
}

// CheckIntegrity runs the IntegrityCheck of a DB or a File and records the outcome. Only a full check ends a finding. A failure to
// record goes to unrecorded, so that it does not hide what was found.
func (f *Findings) CheckIntegrity(ctx context.Context, check func(context.Context, bool) ([]string, error), quick bool,
	unrecorded func(error)) ([]string, error) {
	passed := f.BeginCheck(Damaged)
	problems, err := check(ctx, quick)
	var failed error
	if len(problems) > 0 {
		failed = f.Note(Damaged, problems[0])
	} else if err == nil && !quick {
		failed = passed()
	}
	if failed != nil {
		unrecorded(failed)
	}
	return problems, err
}

// moveFindings keeps the findings with a database that gets another name.
func moveFindings(from, to string) (err error) {
	for _, kind := range findingKinds {
		err = errors.Join(err, moveIfThere(from+string(kind), to+string(kind)))
	}
	return err
}
