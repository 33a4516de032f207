package offsite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Backup is a finished backup in the bucket.
type Backup struct {
	ID              string    `json:"id"`
	Name            string    `json:"name"` // of the database's file
	At              time.Time `json:"at"`
	Size            int64     `json:"size_bytes"` // of the database
	Attachments     int       `json:"attachments"`
	AttachmentBytes int64     `json:"attachment_bytes"`
	Epoch           string    `json:"epoch,omitempty"`   // of the database; "" for a manual backup
	Problem         string    `json:"problem,omitempty"` // with the manifest, and then only ID is known; in a Status, also a missing part
	Foreign         bool      `json:"-"`                 // in a Status: it is not of this server's history
	Abandoned       bool      `json:"-"`                 // in a Status: a restore went back to before it
}

type manifest struct {
	Backup
	Parts []string     `json:"parts"` // of the database, in order
	Files []attachment `json:"files"`
}

type attachment struct {
	Name string `json:"name"` // its digest, as ab/cdef…
	Size int64  `json:"size_bytes"`
}

// partsOf needs no content, so an attachment that was sent before is not even read.
func (s *Store) partsOf(a attachment) (names []string) {
	for offset := int64(0); offset < a.Size; offset += partSize {
		names = append(names, dirAttachments+s.blind(fmt.Sprint("attachment ", offset), []byte(a.Name)))
	}
	return names
}

func (s *Store) allParts(m manifest) []string {
	names := slices.Clone(m.Parts)
	for _, a := range m.Files {
		names = append(names, s.partsOf(a)...)
	}
	return names
}

func (s *Store) manifest(ctx context.Context, id string) (m manifest, err error) {
	err = s.getJSON(ctx, dirManifests+id, &m)
	return m, err
}

func (s *Store) eachManifest(ctx context.Context, fn func(manifest)) error {
	names, err := s.list(ctx, dirManifests)
	if err != nil {
		return err
	}
	return s.readManifests(ctx, names, fn)
}

// readManifests skips the names of other objects.
func (s *Store) readManifests(ctx context.Context, names []string, fn func(manifest)) error {
	for _, name := range names {
		id, ok := strings.CutPrefix(name, dirManifests)
		if !ok {
			continue
		}
		m, err := s.manifest(ctx, id)
		if errors.Is(err, ErrDamaged) {
			m.ID, m.Problem = id, err.Error()
		} else if err != nil {
			return err
		}
		fn(m)
	}
	return nil
}

// List returns the backups, newest first. Those dated more than a day ahead follow, as made under a wrong clock, and then those
// with a Problem. The day allows for a new machine whose own clock is off.
func (s *Store) List(ctx context.Context, now time.Time) (all []Backup, err error) {
	if err := s.eachManifest(ctx, func(m manifest) { all = append(all, m.Backup) }); err != nil {
		return nil, err
	}
	sortBackups(all, now)
	return all, nil
}

func sortBackups(all []Backup, now time.Time) {
	rank := func(b Backup) int {
		switch {
		case b.At.IsZero():
			return 2
		case b.At.Sub(now) > 24*time.Hour:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b Backup) int { return cmp.Or(rank(a)-rank(b), b.At.Compare(a.At)) })
}
