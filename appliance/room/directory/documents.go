package directory

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// maxDocuments bounds the documents of one room.
const maxDocuments = 1000

// NewDocument is what CreateDocument makes a document of.
type NewDocument struct {
	Name                      string
	Description, Instructions string
	Scope                     Scope // "": room
	Content                   string
}

// DocumentChange is what UpdateDocument changes; nil leaves a field as it is.
type DocumentChange struct {
	Name, Description, Instructions, Content *string
}

func checkDocument(doc Document) error {
	if err := checkTexts(doc.Name, doc.Description, doc.Instructions); err != nil {
		return err
	}
	if !utf8.ValidString(doc.Content) || strings.ContainsRune(doc.Content, 0) {
		return fault.Field("content", "must be valid UTF-8 text without NUL")
	}
	if len(doc.Content) > MaxDocument {
		return fault.Field("content", "must have at most %d bytes", MaxDocument)
	}
	return nil
}

// CreateDocument puts a text into a room. Who is in the room may, and who may write to it. A document of scope agent is
// made by an agent, for itself.
func (d *Directory) CreateDocument(ctx context.Context, by room.Actor, id uuid.UUID, n NewDocument) (doc Document, err error) {
	doc = Document{Name: n.Name, Description: n.Description, Instructions: n.Instructions, Scope: cmp.Or(n.Scope, ScopeRoom),
		Content: n.Content, Size: len(n.Content)}
	if doc.Scope != ScopeRoom && doc.Scope != ScopeAgent {
		return Document{}, fault.Field("scope", "must be room or agent")
	}
	if by.Kind == room.KindAgent {
		doc.CreatedBy = by.ID
	} else if doc.Scope == ScopeAgent {
		return Document{}, fault.Field("scope", "agent is for the document of an agent; a person's is for the room")
	}
	if err := checkDocument(doc); err != nil {
		return Document{}, err
	}
	doc.ID = room.NewID()
	err = d.changeRoom(ctx, "create room document", by, id, Readable, func(tx *store.Tx, r room.Room) error {
		if err := inOrWriter(tx, by, r); err != nil {
			return err
		}
		count, err := countDocuments(tx, r.No)
		if err != nil {
			return err
		}
		if count >= maxDocuments {
			return fault.New(fault.Conflict, "room %q has %d documents, which is the most there may be", r.Name, count)
		}
		doc.Room, doc.CreatedAt, doc.UpdatedAt = r.Ref(), tx.Now(), tx.Now()
		if err := insertDocument(tx, doc); err != nil {
			return err
		}
		return d.record(ctx, tx, by, "room.document_created", "room", id, map[string]any{"document": doc.Name,
			"document_id": doc.ID.String(), "bytes": doc.Size})
	})
	if err != nil {
		return Document{}, err
	}
	return doc, nil
}

func inOrWriter(tx store.Reader, by room.Actor, r room.Room) error {
	ok, err := memberOf(tx, by, r.No)
	if err == nil && !ok {
		ok, err = mayWrite(tx, by, r)
	}
	if err == nil && !ok {
		err = fault.New(fault.Forbidden, "only who is in room %q or may change it may do this", r.Name)
	}
	return err
}

// UpdateDocument changes a document: the agent that made it may, and who manages the room.
func (d *Directory) UpdateDocument(ctx context.Context, by room.Actor, id uuid.UUID, c DocumentChange) (doc Document, err error) {
	err = d.p.Store.Update(ctx, "update room document", func(tx *store.Tx) error {
		if doc, err = ownDocument(tx, by, id); err != nil {
			return err
		}
		for _, f := range []struct{ from, to *string }{{c.Name, &doc.Name}, {c.Description, &doc.Description},
			{c.Instructions, &doc.Instructions}, {c.Content, &doc.Content}} {
			if f.from != nil {
				*f.to = *f.from
			}
		}
		if err := checkDocument(doc); err != nil {
			return err
		}
		doc.Size, doc.UpdatedAt = len(doc.Content), tx.Now()
		if err := updateDocument(tx, doc); err != nil {
			return err
		}
		return d.record(ctx, tx, by, "room.document_updated", "room", doc.Room.ID, map[string]any{"document": doc.Name,
			"document_id": id.String(), "bytes": doc.Size})
	})
	if err != nil {
		return Document{}, err
	}
	return doc, nil
}

// DeleteDocument removes a document; who may change it may.
func (d *Directory) DeleteDocument(ctx context.Context, by room.Actor, id uuid.UUID) error {
	return d.p.Store.Update(ctx, "delete room document", func(tx *store.Tx) error {
		doc, err := ownDocument(tx, by, id)
		if err != nil {
			return err
		}
		if err := deleteDocument(tx, doc.No); err != nil {
			return err
		}
		return d.record(ctx, tx, by, "room.document_deleted", "room", doc.Room.ID, map[string]any{"document": doc.Name,
			"document_id": id.String()})
	})
}

// ownDocument finds a document that the actor may change.
func ownDocument(tx store.Reader, by room.Actor, id uuid.UUID) (Document, error) {
	doc, err := selectDocument(tx, id)
	if err != nil {
		return doc, named(err, "document %s", id)
	}
	r, err := Readable(tx, by, doc.Room.ID)
	if err != nil {
		return doc, named(err, "document %s", id)
	}
	maker := by.Kind == room.KindAgent && by.ID == doc.CreatedBy
	in, err := memberOf(tx, by, r.No)
	if err != nil || maker && in {
		return doc, err
	}
	may, err := MayManage(tx, by, r)
	if err != nil {
		return doc, err
	}
	if !doc.shownTo(by, may) {
		return doc, fault.New(fault.NotFound, "document %s not found", id) // as if it were not there, as in lists
	}
	if !may {
		err = fault.New(fault.Forbidden,
			"document %q may be changed only by the agent that made it, and by who manages its room", doc.Name)
	}
	return doc, err
}

// Documents returns the documents of a room that the actor may read or is in, without their content, oldest first.
// Another agent's own documents are left out.
func (d *Directory) Documents(ctx context.Context, by room.Actor, id uuid.UUID) (list []Document, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		r, err := Readable(tx, by, id)
		if err != nil {
			return err
		}
		all, err := selectDocuments(tx, r.No)
		if err != nil {
			return err
		}
		may, err := MayManage(tx, by, r)
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(all, func(doc Document) bool { return !doc.shownTo(by, may) })
		return nil
	})
	return list, err
}

// Document finds a document that Documents would list, with its content.
func (d *Directory) Document(ctx context.Context, by room.Actor, id uuid.UUID) (doc Document, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		if doc, err = selectDocument(tx, id); err != nil {
			return named(err, "document %s", id)
		}
		r, err := Readable(tx, by, doc.Room.ID)
		if err != nil {
			return named(err, "document %s", id)
		}
		may, err := MayManage(tx, by, r)
		if err == nil && !doc.shownTo(by, may) {
			err = fault.New(fault.NotFound, "document %s not found", id)
		}
		return err
	})
	if err != nil {
		return Document{}, err
	}
	return doc, nil
}

// shownTo reports whether the actor sees a document of a room that it may read: an agent's own only that agent, and people
// who manage the room.
func (doc Document) shownTo(by room.Actor, manages bool) bool {
	own := by.Kind == room.KindAgent && doc.CreatedBy == by.ID
	return doc.Scope == ScopeRoom || own || by.Kind != room.KindAgent && manages
}
