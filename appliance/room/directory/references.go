package directory

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// maxType is the longest type of a reference, in bytes.
const maxType = 40

// NewReference is what CreateReference makes a reference of.
type NewReference struct {
	Type, Name                      string
	Description, Instructions       string
	Value                           string
	ReadVisibility, WriteVisibility room.Visibility // "": public
}

func checkReference(r Reference) error {
	for i := range len(r.Type) {
		c := r.Type[i]
		alnum := c >= 'a' && c <= 'z' || c >= '0' && c <= '9'
		if !alnum && (i == 0 || c != '.' && c != '_' && c != '-') {
			return fault.Field("type", "must match [a-z0-9][a-z0-9._-]*")
		}
	}
	if r.Type == "" || len(r.Type) > maxType {
		return fault.Field("type", "must have 1 to %d characters", maxType)
	}
	if err := checkTexts(r.Name, r.Description, r.Instructions); err != nil {
		return err
	}
	return checkText("value", r.Value, 1, maxValue)
}

// CreateReference makes a reference. Its owner is the actor's; it is in no room yet.
func (d *Directory) CreateReference(ctx context.Context, by room.Actor, n NewReference) (Reference, error) {
	r := Reference{Type: n.Type, Name: n.Name, Description: n.Description, Instructions: n.Instructions, Value: n.Value,
		OwnerNo: by.OwnerNo, ReadVisibility: n.ReadVisibility, WriteVisibility: n.WriteVisibility}
	if err := checkReference(r); err != nil {
		return Reference{}, err
	}
	if err := checkVisibility(&r.ReadVisibility, &r.WriteVisibility, room.Public); err != nil {
		return Reference{}, err
	}
	if by.OwnerNo == 0 && !by.Admin && r.WriteVisibility != room.Public {
		return Reference{}, fault.Field("write_visibility",
			"must be public for a reference that nobody owns: its maker has no owner")
	}
	r.ID = room.NewID()
	err := d.p.Store.Update(ctx, "create reference", func(tx *store.Tx) (err error) {
		r.CreatedAt, r.UpdatedAt = tx.Now(), tx.Now()
		if r.No, err = insertReference(tx, r); err != nil {
			return err
		}
		return d.record(ctx, tx, by, "reference.created", "reference", r.ID, map[string]any{"name": r.Name, "type": r.Type})
	})
	return r, err
}

// Attach puts a reference into a room, where its agents see it: it needs write access to the room and read access to the
// reference. Twice is once.
func (d *Directory) Attach(ctx context.Context, by room.Actor, id, reference uuid.UUID) error {
	return d.changeRoom(ctx, "attach reference", by, id, writable, func(tx *store.Tx, r room.Room) error {
		ref, err := readableReference(tx, by, reference)
		if err != nil {
			return err
		}
		if err := attachReference(tx, r.No, ref.No); err != nil {
			return err
		}
		return d.record(ctx, tx, by, "room.reference_attached", "room", id, map[string]any{"reference": ref.Name,
			"reference_id": reference.String()})
	})
}

// Reference finds a reference that the actor may read.
func (d *Directory) Reference(ctx context.Context, by room.Actor, id uuid.UUID) (Reference, error) {
	return store.Get(ctx, d.p.Store, func(tx store.Reader) (Reference, error) { return readableReference(tx, by, id) })
}

// References returns the references that the actor may read, by name.
func (d *Directory) References(ctx context.Context, by room.Actor) ([]Reference, error) {
	return store.Get(ctx, d.p.Store, func(tx store.Reader) ([]Reference, error) { return selectReferences(tx, 0, by) })
}

// ReferencesOf returns the references attached to a room that the actor may read or is in, by name.
func (d *Directory) ReferencesOf(ctx context.Context, by room.Actor, id uuid.UUID) (list []Reference, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		r, err := Readable(tx, by, id)
		if err != nil {
			return err
		}
		list, err = selectReferences(tx, r.No, by)
		return err
	})
	return list, err
}

func readableReference(tx store.Reader, by room.Actor, id uuid.UUID) (Reference, error) {
	r, err := selectReference(tx, id)
	if err == nil && !r.owned().MayRead(by) {
		return r, fault.New(fault.NotFound, "reference %s not found", id)
	}
	return r, named(err, "reference %s", id)
}
