package roomconn

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room/connection"
)

const (
	// maxNumber is the largest sequence number that goes on the wire (rooms B.1).
	maxNumber = 1<<53 - 1
	// maxConnectionID bounds what a client may call its connection; a UUID has 36 bytes.
	maxConnectionID = 256
	// maxDeclared bounds what is kept of the name and the version a client gives of itself.
	maxDeclared = 256
)

// opening is what a client asks for when it opens a stream (rooms B.1).
type opening struct {
	connection.Request // without the agent and the transport
	rooms              roomIDs
}

// parseOpening reads the query in the order of rooms B.2, checks 3 to 6. lastEventID wins over start_at, and that over
// start_from (rooms G.1). An error names the parameter and the rule.
func parseOpening(rawQuery, lastEventID string) (opening, error) {
	q, err := url.ParseQuery(rawQuery)
	if err != nil {
		return opening{}, fault.Wrap(fault.Invalid, err, "query: is not well formed")
	}
	o := opening{Request: connection.Request{ConnectionID: q.Get("connection_id")}}
	switch {
	case o.ConnectionID == "":
		return o, fault.Field("connection_id", "is required: a UUID that the client chooses and reuses on every reconnect")
	case len(o.ConnectionID) > maxConnectionID || !utf8.ValidString(o.ConnectionID):
		return o, fault.Field("connection_id", "must be text of at most %d bytes", maxConnectionID)
	}
	if o.Scope, err = parseChoice(q, "scope", connection.ScopeSingle, connection.ScopeAll); err != nil {
		return o, err
	}
	if o.Filter, err = parseFilter(q); err != nil {
		return o, err
	}
	if o.StartHead, o.After, err = parseStart(q, lastEventID); err != nil {
		return o, err
	}
	o.StartUnnamed = o.StartHead && !q.Has("start_from") && !q.Has("start_at")
	if o.ExpectedGeneration, err = parseInteger(q, "expected_generation"); err != nil {
		return o, err
	}
	if o.SpawnCapable, err = parseBool(q, "spawn_capable"); err != nil {
		return o, err
	}
	if o.Declared, err = parseDeclaration(q); err != nil {
		return o, err
	}
	o.rooms = parseRooms(q.Get("rooms"))
	o.Rooms = o.rooms.ids
	return o, nil
}

// parseChoice reads a parameter that has two values; the first is its default.
func parseChoice[T ~string](q url.Values, name string, usual, other T) (T, error) {
	if !q.Has(name) {
		return usual, nil
	}
	if v := T(q.Get(name)); v == usual || v == other {
		return v, nil
	}
	return "", fault.Field(name, "must be %s or %s, got %q", usual, other, clipText(q.Get(name)))
}

func parseFilter(q url.Values) (connection.Filter, error) {
	return parseChoice(q, "filter", connection.FilterAll, connection.FilterAddressed)
}

func parseStart(q url.Values, lastEventID string) (head bool, after int64, err error) {
	field, v := "start_from", q.Get("start_from")
	if lastEventID != "" {
		field, v = "Last-Event-ID", lastEventID
	} else if at := q.Get("start_at"); at != "" {
		return parseStartAt(at)
	} else if v == "" || v == "head" {
		return true, 0, nil
	}
	n, ok := parseNumber(v)
	if !ok {
		rule := "must be head or a sequence number from 0 to 2^53-1, got %q"
		if lastEventID != "" {
			rule = "must be a sequence number from 0 to 2^53-1, got %q"
		}
		return false, 0, fault.Field(field, rule, clipText(v))
	}
	return false, n, nil
}

// parseNumber reads decimal digits, nothing else, up to 2^53-1.
func parseNumber(v string) (int64, bool) {
	n, err := strconv.ParseUint(v, 10, 64)
	return int64(n), err == nil && n <= maxNumber && len(v) <= 32
}

// parseInteger reads an optional integer; nil when the parameter is absent.
func parseInteger(q url.Values, name string) (*int64, error) {
	if !q.Has(name) {
		return nil, nil
	}
	v := q.Get(name)
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil || v[0] == '+' {
		return nil, fault.Field(name, "must be an integer, got %q", clipText(v))
	}
	return &n, nil
}

func parseBool(q url.Values, name string) (bool, error) {
	if !q.Has(name) {
		return false, nil
	}
	switch strings.ToLower(q.Get(name)) {
	case "true", "1":
		return true, nil
	case "false", "0":
		return false, nil
	}
	return false, fault.Field(name, "must be true or false, got %q", clipText(q.Get(name)))
}

func parseDeclaration(q url.Values) (connection.Declaration, error) {
	var d connection.Declaration
	for _, p := range []struct {
		name string
		to   **int
	}{{"protocol", &d.Speaks}, {"protocol_accepts", &d.Accepts}} {
		n, err := parseInteger(q, p.name)
		if err != nil {
			return d, err
		}
		if n != nil {
			revision := int(min(max(*n, -maxRevision), maxRevision))
			*p.to = &revision
		}
	}
	for _, p := range []struct {
		name string
		to   **string
	}{{"client", &d.Artifact}, {"client_version", &d.Version}} {
		if q.Has(p.name) {
			v := truncate.Bytes(input.Escape(q.Get(p.name)), maxDeclared)
			*p.to = &v
		}
	}
	return d, nil
}

// maxRevision is beyond every revision there will be; larger numbers declare the same.
const maxRevision = 1 << 30

// roomIDs are the rooms a client names, and how it spelt them: a refusal repeats an id as the client knows it (rooms B.3).
type roomIDs struct {
	ids   []uuid.UUID
	known map[uuid.UUID]struct{}
	spelt map[uuid.UUID]string // those that are not in the canonical form
}

// noRoom makes ids of texts that are no UUIDs, so that they meet the check for rooms that do not exist where it stands
// in the order of checks. No room has such an id: rooms are numbered by random or time-ordered UUIDs.
var noRoom = uuid.MustParse("7a1c38d2-59f0-5d6b-9c0a-3f1f0c0de5a1")

// add names one more room and returns its id. Repeats are dropped.
func (r *roomIDs) add(text string) uuid.UUID {
	id, err := uuid.Parse(text)
	if err != nil || len(text) != 36 {
		id = uuid.NewSHA1(noRoom, []byte(text))
	}
	if _, repeated := r.known[id]; repeated {
		return id
	}
	if r.known == nil {
		r.known = map[uuid.UUID]struct{}{}
	}
	r.known[id] = struct{}{}
	r.ids = append(r.ids, id)
	if id.String() != text {
		if r.spelt == nil {
			r.spelt = map[uuid.UUID]string{}
		}
		r.spelt[id] = truncate.Bytes(input.Escape(text), maxConnectionID)
	}
	return id
}

// respell puts the client's own spelling into the message of a refusal.
func (r *roomIDs) respell(err error) error {
	if err == nil || len(r.spelt) == 0 {
		return err
	}
	f, ok := err.(*fault.Error) //nolint:errorlint // only the message that is shown is changed
	if !ok {
		return err
	}
	c := *f
	for id, text := range r.spelt {
		c.Msg = strings.ReplaceAll(c.Msg, id.String(), text)
	}
	return &c
}

// parseRooms reads a comma-separated list, skipping empty items and repeats (rooms B.1).
func parseRooms(list string) roomIDs {
	var r roomIDs
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			r.add(item)
		}
	}
	return r
}

// clipText bounds what a message repeats of a stranger's text.
func clipText(s string) string { return truncate.Bytes(s, 64) }

// wantsStream reports whether the request asks for Server-Sent Events (rooms G.1).
func wantsStream(h http.Header) bool {
	for _, accept := range h.Values("Accept") {
		for part := range strings.SplitSeq(accept, ",") {
			kind, _, _ := strings.Cut(part, ";")
			if strings.EqualFold(strings.TrimSpace(kind), "text/event-stream") {
				return true
			}
		}
	}
	return false
}
