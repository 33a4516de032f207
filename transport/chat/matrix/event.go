package matrix

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

const (
	htmlFormat    = "org.matrix.custom.html"
	relThread     = "m.thread"
	relReplace    = "m.replace"
	relAnnotation = "m.annotation"
)

type event struct {
	ID           string `json:"event_id"`
	Type, Sender string
	StateKey     *string `json:"state_key"`
	Timestamp    int64   `json:"origin_server_ts"`
	Redacts      string  // in the content since room version 11
	Content      content
	Unsigned     struct {
		Age      int64
		Previous content                  `json:"prev_content"`
		Redacted *struct{ Sender string } `json:"redacted_because"`
	}
}

// UnmarshalJSON skips fields of the wrong type. Any member can send those, and one must not block the room.
func (e *event) UnmarshalJSON(raw []byte) error {
	type lenient event
	_ = json.Unmarshal(raw, (*lenient)(e))
	return nil
}

type content struct {
	MsgType  string   `json:"msgtype"`
	Body     string   `json:"body"`
	Format   string   `json:"format,omitempty"`
	HTML     string   `json:"formatted_body,omitempty"`
	Relation relation `json:"m.relates_to,omitzero"`
	New      *content `json:"m.new_content,omitempty"`
	// Mentions is sent even if empty: then the homeserver does not look for names and @room in the text.
	Mentions struct {
		UserIDs []string `json:"user_ids,omitempty"`
	} `json:"m.mentions"`

	URL      string `json:"url,omitempty"`
	Filename string `json:"filename,omitempty"`
	Info     struct {
		MediaType string `json:"mimetype,omitempty"`
		Size      int64  `json:"size"`
	} `json:"info,omitzero"`

	Key        string `json:"signalbox.key,omitempty"`
	Redacts    string `json:"redacts,omitempty"`
	Membership string `json:"membership,omitempty"`
	IsDirect   bool   `json:"is_direct,omitempty"`
}

type relation struct {
	Type        string `json:"rel_type,omitempty"`
	ID          string `json:"event_id,omitempty"`
	Emoji       string `json:"key,omitempty"`
	FallingBack bool   `json:"is_falling_back,omitempty"`
	ReplyTo     struct {
		ID string `json:"event_id"`
	} `json:"m.in_reply_to,omitzero"`
}

// gap says what the event shows the account to have missed.
func (e event) gap(self string) string {
	joins := e.Type == "m.room.member" && e.Content.Membership == "join" && e.Unsigned.Previous.Membership != "join"
	if joins && e.Sender == self {
		return "The bridge was not in the Matrix room for a while, so messages from that time may be missing."
	}
	return ""
}

// removesMember reports a kick or a ban.
func (e event) removesMember() bool {
	now, before := e.Content.Membership, e.Unsigned.Previous.Membership
	return e.Type == "m.room.member" && e.StateKey != nil && *e.StateKey != e.Sender &&
		(now == "ban" && before != "ban" || now == "leave" && before == "join")
}

// convert is not ok for what a room has no equivalent of, such as most reactions, nor for a message that is deleted already.
func (e event) convert() (out chat.Event, ok bool) {
	c := e.Content
	out = chat.Event{Kind: chat.Posted, MessageID: e.ID, At: time.UnixMilli(e.Timestamp), Age: e.age(),
		Sender: chat.User{ID: e.Sender, Bot: c.MsgType == "m.notice"}}
	switch {
	case e.removesMember():
		out.Kind, out.Sender = chat.Removed, chat.User{ID: *e.StateKey}
		return out, true
	case e.StateKey != nil:
		return out, false
	case e.Type == "m.room.redaction":
		out.Kind, out.MessageID = chat.Deleted, cmp.Or(e.Redacts, c.Redacts)
		return out, out.MessageID != ""
	case e.Unsigned.Redacted != nil:
		return out, false
	case e.Type == "m.reaction":
		out.Kind, out.MessageID, out.ReactionID = chat.StopReaction, c.Relation.ID, e.ID
		emoji := strings.TrimSuffix(c.Relation.Emoji, "\ufe0f") // some clients add a variation selector
		return out, c.Relation.Type == relAnnotation && out.MessageID != "" && emoji == "🛑"
	case unreadableTypes[e.Type] != "":
		out.Unreadable = unreadableTypes[e.Type]
		return out, c.Relation.Type != relReplace
	case e.Type != "m.room.message" && e.Type != "m.sticker":
		return out, false
	case c.Relation.Type == relReplace:
		if c.New == nil {
			return out, false
		}
		out.Kind, out.MessageID, out.EditID = chat.Edited, c.Relation.ID, e.ID
		out.Text, out.Mentions = c.New.markdown(true)
		return out, out.MessageID != "" && (out.Text != "" || c.New.URL != "")
	case c.Relation.Type == relThread:
		out.ThreadID = c.Relation.ID
	default:
		out.ThreadID = c.Relation.ReplyTo.ID
	}
	out.Text, out.Mentions = c.markdown(out.ThreadID != "")
	if c.URL != "" {
		out.Files = []chat.File{{Handle: c.URL, Name: cmp.Or(c.Filename, c.Body, "file"), MediaType: c.Info.MediaType, Size: max(c.Info.Size, 0)}}
	}
	if out.Text == "" && out.Files == nil {
		out.Unreadable = "it has no text or file that the bridge can read"
	}
	return out, true
}

var unreadableTypes = map[string]string{
	"m.room.encrypted":              "it is encrypted",
	"m.poll.start":                  "it is a poll",
	"org.matrix.msc3381.poll.start": "it is a poll",
}

// age prefers the homeserver's own measure, which is optional.
func (e event) age() time.Duration {
	if e.Unsigned.Age != 0 {
		return time.Duration(e.Unsigned.Age) * time.Millisecond
	}
	return time.Since(time.UnixMilli(e.Timestamp))
}

// replyFallback is the quotation that older clients put before a reply. Its mentions are not the sender's.
var replyFallback = regexp.MustCompile(`^> (\* )?<@[^>\s]+>.*\n(>.*\n)*\n`)

func (c content) markdown(mayBeReply bool) (text string, mentions []chat.Mention) {
	if c.URL != "" && (c.Filename == "" || c.Filename == c.Body) {
		return "", nil // the body is the file's name, not a caption
	}
	if c.Format == htmlFormat {
		text, mentions = fromHTML(c.HTML)
	}
	if text == "" {
		if mayBeReply {
			c.Body = replyFallback.ReplaceAllString(c.Body, "")
		}
		text = fromPlain(c.Body)
		for _, id := range c.Mentions.UserIDs {
			if userIDSyntax.MatchString(id) && strings.Contains(text, id) {
				mentions = append(mentions, chat.Mention{Text: id, UserID: id})
			}
		}
	}
	if c.MsgType == "m.emote" && text != "" {
		text = `\* ` + text
	}
	return text, mentions
}
