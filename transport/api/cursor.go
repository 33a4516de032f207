package api

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/shape"
)

// maxCursor bounds what is decoded for a client; ours have some 110 characters.
const maxCursor = 512

// encodeCursor writes the place of a row (agents H.3): base64url of [["dt","<time>"],"<id>"].
func encodeCursor(c agent.Cursor) string {
	b := append([]byte(nil), `[["dt","`...)
	b = rawjson.AppendTime(b, c.At)
	b = append(b, `"],"`...)
	b = append(b, c.ID.String()...)
	b = append(b, `"]`...)
	return base64.RawURLEncoding.EncodeToString(b)
}

// decodeCursor reads a cursor; one that is malformed is the first page (agents H.3).
func decodeCursor(s string) agent.Cursor {
	if s == "" || len(s) > maxCursor {
		return agent.Cursor{}
	}
	text, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
	if err != nil {
		return agent.Cursor{}
	}
	doc, err := rawjson.Parse(text)
	if err != nil {
		return agent.Cursor{}
	}
	defer doc.Release()
	root := doc.Root()
	if root.Kind() != rawjson.Array || root.Len() != 2 {
		return agent.Cursor{}
	}
	key := root.Index(0)
	if key.Kind() != rawjson.Array || key.Len() != 2 || !key.Index(0).StrEqual("dt") {
		return agent.Cursor{}
	}
	at, ok := key.Index(1).Time()
	idText, isText := root.Index(1).Str()
	id, err := uuid.Parse(idText)
	if !ok || !isText || err != nil || id == uuid.Nil {
		return agent.Cursor{}
	}
	return agent.Cursor{At: at, ID: id}
}

// position is a parsed stream cursor.
type position struct {
	head  bool // begin where the log ends now
	other bool // of another database
	seq   int64
}

// streamCursor writes "<epoch>.<position>".
func (a *API) streamCursor(seq int64) string { return a.epoch + "." + strconv.FormatInt(seq, 10) }

// raw is stored JSON on its way out; nil is null.
func raw(b []byte) json.RawMessage {
	if len(b) == 0 {
		return nil
	}
	return b
}

// positionOf is where a valid cursor points: absent is the head, "0" the oldest row kept.
func (a *API) positionOf(c shape.StreamCursor) position {
	epoch, seq, ok := c.Parts()
	return position{head: c == "", seq: seq, other: ok && epoch != a.epoch}
}
