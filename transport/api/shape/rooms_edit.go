package shape

import (
	"strings"

	"signalbox/appliance/kit/human"
)

// MessagePatch edits a message.
type MessagePatch struct {
	Body string `json:"body" check:"required" limit:"bytes=262144" doc:"The size limit is the default of room.message_size"`
}

// RevisedMessage is a message after an edit or a deletion.
type RevisedMessage struct {
	Item      Item `json:"item"`
	Erased    bool `json:"erased" doc:"False if the server erases the old content in the background; the item has erasing until then"`
	FilesKept int  `json:"files_kept" doc:"Files that stay because another message or upload has the same content"`
}

// Warnings say what stays of the old content.
func (m *RevisedMessage) Warnings() (out []string) {
	if m.FilesKept > 0 {
		out = append(out, "The server keeps "+human.Count(m.FilesKept, "file")+" that another message or upload has too.")
	}
	return out
}

// MessageRecipients sorts the agents of a room by whether they have a message.
type MessageRecipients struct {
	Received []Named `json:"received" doc:"Agents that wrote it or are on record as having been sent it"`
	Others   []Named `json:"others" doc:"The other agents in the room; records expire, and reading the history leaves none"`

	Bridge *RoomBridge `json:"bridge,omitempty" doc:"Absent unless the room is paired with a chat channel"`
}

// Warnings say what editing or deleting cannot take back.
func (r *MessageRecipients) Warnings() (out []string) {
	names := func(agents []Named) string {
		const most = 20
		var list []string
		for _, a := range agents[:min(len(agents), most)] {
			list = append(list, a.Name)
		}
		if len(agents) > most {
			list = append(list, "and "+human.Count(len(agents)-most, "other"))
		}
		return strings.Join(list, ", ")
	}
	if len(r.Received) > 0 {
		out = append(out, "Agents that already have it: "+names(r.Received)+".")
	}
	if len(r.Others) > 0 {
		out = append(out, "Agents that may have read it, though no delivery is on record: "+names(r.Others)+".")
	}
	if b := r.Bridge; b != nil {
		out = append(out, "The room is paired with "+b.Channel+" on "+b.service()+
			", which can keep the earlier text of an edited message, and can reject a deletion.")
	}
	return append(out, "Existing backups keep the original, as do replicas until their history expires, and replies that quote it. "+
		"If it held a secret, rotate that secret.")
}
