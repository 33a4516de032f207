package bridge

import (
	"strings"

	"signalbox/store"
)

// copiedFile ties a file at the service to its copy in the room, because the file's deletion need not name its message.
type copiedFile struct {
	id, key             string // at the service, and in the room
	messageID, authorID string
	deleted             bool
}

// filePart marks the record of a copiedFile among the messages. Its id is the file's id, a space and the key. Its rootID is the message.
const filePart = -2

func putFile(tx *store.Tx, p Pair, f copiedFile) error {
	return putMessage(tx, p, message{id: f.id + " " + f.key, rootID: f.messageID, part: filePart, authorID: f.authorID, deleted: f.deleted})
}

func selectFiles(tx store.Reader, p Pair, id string) ([]copiedFile, error) {
	return store.All(tx, func(row *store.Row) (f copiedFile, err error) {
		var both string
		err = row.Scan(&both, &f.messageID, &f.authorID, &f.deleted)
		f.id, f.key, _ = strings.Cut(both, " ")
		return f, err
	}, `SELECT external_id, root_id, author_id, is_deleted FROM bridge_messages WHERE bridge_no = ?1 AND channel_id = ?2
		AND external_id >= ?3 || ' ' AND external_id < ?3 || '!' AND part = ?4`, p.bridgeNo, p.Channel.ID, id, filePart)
}

func hasFiles(tx store.Reader, p Pair, messageID string) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM bridge_messages INDEXED BY bridge_messages_root
		WHERE bridge_no = ? AND channel_id = ? AND root_id = ? AND part = ?)`, p.bridgeNo, p.Channel.ID, messageID, filePart)
}
