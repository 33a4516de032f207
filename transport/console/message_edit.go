package console

import (
	"net/http"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

func messageRoutes() []route {
	return []route{
		show("/messages", messageSearchPage),
		dialog("/messages/{id}/edit", editMessageForm),
		dialog("/messages/{id}/delete", deleteMessageForm),
	}
}

// messageRights are what the visitor may do to a message.
type messageRights struct{ MayEdit, MayDelete bool }

func rightsTo(item shape.Item, r shape.RoomDetail) messageRights {
	if item.DeletedAt != nil || item.Kind == string(room.ItemJoin) {
		return messageRights{}
	}
	own := item.Sender.ID == r.You.PersonID
	return messageRights{MayEdit: own && item.Kind == string(room.ItemMessage) && r.ArchivedAt == nil, MayDelete: own || r.You.Manages}
}

// messageChange is what both dialogs know of their message.
type messageChange struct {
	shape.Item
	messageRights
	api, back string
	warnings  []string
}

func (v *visit) messageToChange() (m messageChange, err error) {
	m.api = path("room-messages", v.PathValue("id"))
	if err := v.get(m.api, &m.Item); err != nil {
		return m, err
	}
	var r shape.RoomDetail
	if err := v.get(path("rooms", m.RoomID), &r); err != nil {
		return m, err
	}
	var recipients shape.MessageRecipients
	if err := v.get(m.api+"/recipients", &recipients); err != nil {
		return m, err
	}
	if m.DeletedAt != nil {
		return m, fault.New(fault.Conflict, "this message was deleted")
	}
	m.messageRights, m.warnings = rightsTo(m.Item, r), recipients.Warnings()
	m.back = query(v.url("rooms", r.ID), "thread", v.value("thread")) + "#" + plain(m.Position)
	return m, v.need(http.MethodDelete, m.api)
}

func (m *messageChange) apply(v *visit, method string, body any, notice string) (*page, error) {
	var revised shape.RevisedMessage
	err := v.call(method, m.api, body, &revised)
	return done(m.back, strings.Join(append([]string{notice}, revised.Warnings()...), " ")), err
}

func editMessageForm(v *visit) (*form, error) {
	m, err := v.messageToChange()
	if err == nil && !m.MayEdit {
		err = fault.New(fault.Forbidden, "you can edit only your own messages, in a room that is not archived")
	}
	f := &form{Title: "Edit message", Verb: "Save", Cancel: m.back, Text: m.warnings,
		Fields: []field{{Name: "body", Label: "Text", Kind: "textarea", Value: m.Body,
			Help: "The old text is erased. An order that has not started gets the new text."}},
		Do: func() (*page, error) {
			return m.apply(v, http.MethodPatch, shape.MessagePatch{Body: v.lines("body")}, "Message edited.")
		}}
	f.trackEdits(v)
	return f, err
}

func deleteMessageForm(v *visit) (*form, error) {
	m, err := v.messageToChange()
	if err == nil && !m.MayDelete {
		err = fault.New(fault.Forbidden, "only its author, the room's owner, its managers or an admin can delete a message")
	}
	text := []string{m.Sender.Name + ": " + clip(120, m.Body), "Its text and files are permanently erased from this server. Replies stay."}
	return &form{Title: "Delete message", Verb: "Delete message", Danger: true, Cancel: m.back, Text: append(text, m.warnings...),
		CLI: cli("rooms", "delete-message", m.ID),
		Do:  func() (*page, error) { return m.apply(v, http.MethodDelete, nil, "Message deleted.") }}, err
}
