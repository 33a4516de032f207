package offsite

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/ops/backup"
)

// dirHistories is below dirOwners so that one listing a minute shows both. It sorts before every claim.
const dirHistories = dirOwners + "0/"

// History says which backups and replicas hold one server's data. At each start and before each upload, the server stores it under
// a new ID and removes the former one. A server therefore has one history in the bucket, and a clone, however exact, adds a second.
//
// Its slices are shared with readers, so they are replaced and never changed.
type History struct {
	ID       string   `json:"history"`            // not "id", or version 0.3.0 could take it for a claim
	Replaces []string `json:"replaces,omitempty"` // former IDs, which may still be in the bucket
	Unsaved  bool     `json:"unsaved,omitempty"`  // the server's disk was full, so a restart forgets this ID
	Claim    Owner    `json:"claim"`
	Outlived int64    `json:"outlived,omitempty"` // generation of the claim that replaced the server while it was running
	Outranks []string `json:"outranks,omitempty"` // IDs of histories of clones that started later, and are to stop acting by themselves
	Yielded  bool     `json:"yielded,omitempty"`  // the server has stopped, because a clone has outranked it
	Server   Server   `json:"server"`

	Uploads   []string             `json:"uploads,omitempty"`   // IDs of the backups that it has begun to send
	Inherited []string             `json:"inherited,omitempty"` // those of the history that it was recovered from
	Disowned  []string             `json:"disowned,omitempty"`  // foreign ones that a take-over has decided against
	Ancestors map[string]time.Time `json:"ancestors,omitempty"` // IDs of the claims that it was recovered from, and when

	Restores []backup.Restore `json:"restores,omitempty"`

	Replicas []Replica `json:"replicas,omitempty"`
	Writing  int       `json:"writing,omitempty"` // the generation that it has replicated to since it started
	Mixed    []int     `json:"mixed,omitempty"`   // generations that two servers have written to
}

// Server helps a person to tell a server from its clone.
type Server struct {
	Host    string    `json:"host"`
	DataDir string    `json:"data_dir"`
	Home    string    `json:"home"` // see backup.HomeOf
	Started time.Time `json:"started,omitzero"`
	Copied  time.Time `json:"copied,omitzero"` // when it last found itself in another home
}

func serverOf(dataDir string) Server {
	host, _ := os.Hostname()
	dir, _ := filepath.Abs(dataDir)
	return Server{Host: host, DataDir: dir, Home: backup.HomeOf(dataDir)}
}

func (s Server) String() string {
	text := s.Host
	if s.DataDir != "" {
		text += ":" + s.DataDir
	}
	if !s.Started.IsZero() {
		text += ", started " + s.Started.Format(timeLayout)
	}
	if !s.Copied.IsZero() {
		text += ", copied or moved there " + s.Copied.Format(timeLayout)
	}
	return text
}

// Replica is a generation of the Litestream replica.
type Replica struct {
	Generation int       `json:"generation"`
	Until      time.Time `json:"until,omitzero"` // when the history left it; later writes are another server's
}

func newHistoryID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // it never fails
	return fmt.Sprintf("%x", id)
}

// revise must accompany every change, because servers read each ID only once.
func (h *History) revise() {
	if h.ID != "" {
		h.Replaces = union(h.Replaces, h.ID)
	}
	h.ID = newHistoryID()
}

// HasBackup reports whether the backup with that ID is part of the history.
func (h History) HasBackup(id string) bool {
	return slices.Contains(h.Uploads, id) || slices.Contains(h.Inherited, id)
}

// UploadOf is the ID under which the server sends the backup that it made at that time; "" if it has not begun to.
func (h History) UploadOf(at time.Time) string { return madeAt(h.Uploads, at) }

// BackupAt is like UploadOf, but also finds inherited backups.
func (h History) BackupAt(at time.Time) string {
	return madeAt(slices.Concat(h.Uploads, h.Inherited), at)
}

func madeAt(ids []string, at time.Time) string {
	prefix := at.UTC().Format(idLayout)
	for _, id := range ids {
		if strings.HasPrefix(id, prefix) {
			return id
		}
	}
	return ""
}

func (h *History) leaveReplicas(now time.Time) {
	h.Replicas = slices.Clone(h.Replicas)
	for i, r := range h.Replicas {
		if r.Until.IsZero() {
			h.Replicas[i].Until = now.UTC()
		}
	}
}

// union does not change list.
func union[T comparable](list []T, more ...T) []T {
	list = slices.Clip(list)
	for _, v := range more {
		if !slices.Contains(list, v) {
			list = append(list, v)
		}
	}
	return list
}

// owners is what dirOwners holds.
type owners struct {
	names     listing
	histories []History // without those that another one replaces
}

// readOwners downloads only the histories that are not among known.
func (s *Store) readOwners(ctx context.Context, known ...History) (found owners, err error) {
	for {
		before := found.names
		if found.names, err = s.listOwners(ctx); err != nil {
			return owners{}, err
		}
		all, whole, err := s.readHistories(ctx, found.names, known)
		if err != nil {
			return owners{}, err
		}
		if !whole && !slices.Equal(before, found.names) { // one may have been replaced since the listing
			continue
		}
		for _, h := range all {
			if !isReplaced(h, all) {
				found.histories = append(found.histories, h)
			}
		}
		return found, nil
	}
}

func isReplaced(h History, by []History) bool {
	return slices.ContainsFunc(by, func(other History) bool { return slices.Contains(other.Replaces, h.ID) })
}

func (s *Store) readHistories(ctx context.Context, names listing, known []History) (all []History, whole bool, err error) {
	whole = true
	for _, name := range names {
		id, ok := strings.CutPrefix(name, dirHistories)
		if !ok {
			continue
		}
		i := slices.IndexFunc(known, func(h History) bool { return h.ID == id })
		if i >= 0 {
			all = append(all, known[i])
			continue
		}
		var h History
		switch err := s.getJSON(ctx, name, &h); {
		case errors.Is(err, ErrDamaged):
			whole = false
		case err != nil:
			return nil, false, err
		default:
			all = append(all, h)
		}
	}
	return all, whole, nil
}
