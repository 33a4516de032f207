// Package directory keeps rooms and what belongs to them: who is in them and under which alias, the definitions of their
// roles, links, references, documents and groups. See docs/protocol/rooms.md.
//
// A change of membership is one transaction: the row, the room_join item with its events or the removal of what waited
// (rooms N.2). What is kept in memory, claims and leases, follows after COMMIT and before the caller is answered.
package directory

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Log writes room_join items (rooms D.7) and notices; the timeline is one.
type Log interface {
	// Joined appends the items and queues their events for the other members. The rows of all who join are there already.
	Joined(tx *store.Tx, roomNo int64, who ...room.Actor) error
	// Leaving ends what waits for an agent, and says so. It is called before the member's row goes.
	Leaving(tx *store.Tx, roomNo, agentNo int64) error
	// DropRequestsIn keeps agents from starting on the messages of a user who is being removed, and says so.
	DropRequestsIn(tx *store.Tx, roomNo, personNo int64) error
	// Notice appends a message of the server, which addresses nobody.
	Notice(tx *store.Tx, roomNo int64, text string) error
}

// Queue removes what waits for members who leave (rooms C.7); the feed is one.
type Queue interface {
	Forget(tx *store.Tx, agentNo, roomNo int64) error
	// ForgetRoom does it for every member; it is called before the members' rows go.
	ForgetRoom(tx *store.Tx, roomNo int64) error
}

// Changes is told of committed changes that free or widen what connections hold in memory. It is called on the writer's
// goroutine and must be brief.
type Changes interface {
	Joined(agentNo int64, r room.Ref)
	Left(agentNo, roomNo int64)
	RoleGone(roomNo int64, role string)
}

// Parts are what the Directory works with.
type Parts struct {
	Store store.Lane
	// Upkeep is the store's lane of maintenance, for PurgeDeleted.
	Upkeep  store.Lane
	Audit   *audit.Log
	Log     Log
	Queue   Queue
	Changes Changes
	Hub     *wake.Hub
}

// Directory keeps rooms and what belongs to them. Its methods are safe for concurrent use; those that write return only
// when the write is durable, and have written their audit row with it.
type Directory struct{ p Parts }

// New returns a Directory of the parts; all of them are needed.
func New(p Parts) *Directory { return &Directory{p} }

// MaxDocument is the largest document of a room, in bytes (rooms K).
const MaxDocument = 1 << 20

// Limits of texts, in characters. The names' are the schema's.
const (
	maxName         = 200
	maxDescription  = 4096
	maxInstructions = 65536
	maxValue        = 65536
	maxListed       = 100  // names in one audit row, and roles and the like that a room begins with
	maxFounders     = 5000 // agents, and people, that a room begins with
)

// record audits a change. Whoever did it is named by the credential that the request came with, else by participant id.
func (d *Directory) record(ctx context.Context, tx *store.Tx, by room.Actor, action, targetType string, target uuid.UUID,
	metadata map[string]any) error {
	meta := map[string]any{"actor": string(by.Kind), "actor_name": by.Name}
	maps.Copy(meta, metadata)
	who := cmp.Or(room.OriginOf(ctx).Principal, by.ParticipantID())
	return room.Audit(ctx, tx, d.p.Audit, who, audit.Done(action, targetType, target), meta)
}

// recordChange is record for a change of a room that those who watch it must see.
func (d *Directory) recordChange(ctx context.Context, tx *store.Tx, by room.Actor, action string, r room.Room, metadata map[string]any) error {
	if err := d.changed(tx, r.No); err != nil {
		return err
	}
	return d.record(ctx, tx, by, action, "room", r.ID, metadata)
}

// changed hints, once the transaction is durable or may be, the people in the room who watch their rooms, and then whoever watches
// its log: somebody who was removed must notice that first, since what was said later may be of the same commit.
func (d *Directory) changed(tx *store.Tx, roomNo int64) error {
	people, err := peopleOf(tx, roomNo)
	if err != nil {
		return err
	}
	tx.Hint(func() {
		for _, no := range people {
			d.p.Hub.Wake(timeline.PersonKey{PersonNo: no})
		}
		d.p.Hub.Wake(timeline.RoomKey{RoomNo: roomNo})
	})
	return nil
}

// roomFor finds a room that is not deleted.
func roomFor(tx store.Reader, id uuid.UUID) (room.Room, error) {
	r, err := selectRoom(tx, id)
	if fault.Is(err, fault.NotFound) {
		err = room.NotFound(id)
	}
	return r, err
}

// notArchived refuses what an archived room does not take.
func notArchived(r room.Room) error {
	if r.ArchivedAt != nil {
		return fault.New(fault.Conflict, "room %q is archived; unarchive it first", r.Name)
	}
	return nil
}

// checkText checks a text field: valid UTF-8 without NUL, between least and most characters, not blank when least is
// above zero.
func checkText(field, s string, least, most int) error {
	switch {
	case !utf8.ValidString(s) || strings.ContainsRune(s, 0):
		return fault.Field(field, "must be valid UTF-8 text without NUL")
	case least > 0 && strings.TrimSpace(s) == "":
		return fault.Field(field, "must not be empty")
	case utf8.RuneCountInString(s) > most:
		return fault.Field(field, "must have at most %d characters", most)
	}
	return nil
}

// checkName checks what people and agents see as the name of something: one line, without what a terminal would obey.
func checkName(field, s string) error {
	if err := checkText(field, s, 1, maxName); err != nil {
		return err
	}
	if strings.ContainsFunc(s, unicode.IsControl) {
		return fault.Field(field, "must be one line of text without control characters")
	}
	return nil
}

// checkTexts checks the texts that rooms, references and documents have alike.
func checkTexts(name, description, instructions string) error {
	if err := checkName("name", name); err != nil {
		return err
	}
	if err := checkText("description", description, 0, maxDescription); err != nil {
		return err
	}
	return checkText("instructions", instructions, 0, maxInstructions)
}

// checkVisibility checks a pair (rooms A.6) and fills in what is empty.
func checkVisibility(read, write *room.Visibility, otherwise room.Visibility) error {
	for _, v := range []struct {
		field string
		value *room.Visibility
	}{{"read_visibility", read}, {"write_visibility", write}} {
		switch *v.value {
		case "":
			*v.value = otherwise
		case room.Public, room.Private:
		default:
			return fault.Field(v.field, "must be public or private")
		}
	}
	if *write == room.Public && *read != room.Public {
		return fault.Field("write_visibility", "must be private when read_visibility is private")
	}
	return nil
}

// named makes a NotFound that says what was not found, and passes any other error.
func named(err error, format string, args ...any) error {
	if fault.Is(err, fault.NotFound) {
		return fault.Wrap(fault.NotFound, errors.Unwrap(err), format+" not found", args...)
	}
	return err
}

// some cuts a list of names for the audit log.
func some(names []string) []string { return names[:min(len(names), maxListed)] }
