package roommcp

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"strconv"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room/operation"
)

// A result that is too large comes as pieces of its JSON text. Each piece is cut from a new call and nothing is cached, so
// permissions and deletions apply at once and a restart loses nothing.

const partSchema = `{"type":["string","null"],"description":"next_part of a result that came in parts."}`

// resultPart is a piece of a result.
type resultPart struct {
	Notice  string  `json:"notice"`
	Warning string  `json:"warning,omitempty"`
	Offset  int     `json:"offset"`
	Size    int     `json:"size"`
	Next    *string `json:"next_part"`
	Text    string  `json:"text"`
}

// resultWindow says how much of its result a call returns.
type resultWindow struct {
	budget     int
	part       string // a next_part; "": the beginning
	repeatable bool   // the tool takes part
}

// windowed is an operation's result with the window that its call asked for.
type windowed struct {
	value  any
	window resultWindow
}

// schemaOf adds the argument part to an operation that can be called again.
func schemaOf(op operation.Info) json.RawMessage {
	if !op.Idempotent {
		return op.InputSchema
	}
	var schema, properties map[string]json.RawMessage
	_ = json.Unmarshal(op.InputSchema, &schema) // the table wrote it
	_ = json.Unmarshal(schema["properties"], &properties)
	properties["part"] = json.RawMessage(partSchema)
	schema["properties"] = encoded(properties)
	return encoded(schema)
}

// call runs an operation.
func (s *Server) call(ctx context.Context, op operation.Info, who caller, c operation.Call, p *mcp.CallToolParamsRaw) (out windowed, err error) {
	out.window = resultWindow{budget: who.budget, repeatable: op.Idempotent}
	c.Name, c.Args, c.PageBytes = op.Name, p.Arguments, who.budget
	if op.Idempotent {
		if out.window.part, c.Args, err = takeString(c.Args, "part"); err != nil {
			return out, err
		}
	}
	if _, err := partOffset(out.window.part); err != nil { // before the operation changes anything
		return out, err
	}
	if hasLimit(c.Args) {
		out.window.budget, c.PageBytes = math.MaxInt, 0
	}
	out.value, err = s.svc.Operations.Call(ctx, c)
	return out, err
}

// hasLimit reports whether the caller chose how many rows it gets.
func hasLimit(args json.RawMessage) bool {
	var given struct{ Limit any }
	return json.Unmarshal(args, &given) == nil && given.Limit != nil
}

// partAfter names the part that follows what was sent. Its checksum keeps pieces of different results from being joined.
func partAfter(sent []byte) string {
	return fmt.Sprintf("%d-%08x", len(sent), crc32.ChecksumIEEE(sent))
}

func partOffset(part string) (int, error) {
	if part == "" {
		return 0, nil
	}
	digits, _, found := strings.Cut(part, "-")
	offset, err := strconv.Atoi(digits)
	if err != nil || !found {
		return 0, fault.Field("part", "must be the next_part of the previous result")
	}
	return offset, nil
}

// cut returns the JSON of a result if it fits, and else that of a resultPart. last says that nothing follows.
func (w resultWindow) cut(whole []byte) (_ []byte, last bool, err error) {
	if w.part == "" && len(whole) <= w.budget {
		return whole, true, nil
	}
	offset, err := partOffset(w.part)
	if err != nil {
		return nil, false, err
	}
	if w.part != "" && (offset > len(whole) || w.part != partAfter(whole[:offset])) {
		return nil, false, fault.Field("part", "the result has changed since the previous part; call again without part")
	}
	// Only the first connect_to_room warns, so the piece that has the field would come too late.
	var top struct{ Warning string }
	_ = json.Unmarshal(whole, &top) // a list has none
	p := resultPart{Warning: top.Warning, Offset: offset, Size: len(whole), Text: fitText(string(whole[offset:]), w.budget-envelopeBytes)}
	end := offset + len(p.Text)
	switch {
	case end == len(whole):
		p.Notice = "This is the last part. The texts of all parts together are the result."
	case w.repeatable:
		p.Next = new(partAfter(whole[:end]))
		p.Notice = "The result comes in parts. For the next one, repeat this call with next_part as part."
	default:
		p.Notice = "The call succeeded; do not repeat it. Only the beginning of its result fits: read the rest with a get, list or load tool."
	}
	return encoded(p), end == len(whole), nil
}
