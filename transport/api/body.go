package api

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport"
)

// body reads the members of a JSON object and notes every one that breaks its rule. Members that nobody asks for are
// ignored; a null is an absent member.
type body struct {
	doc    *rawjson.Doc
	root   rawjson.Value
	prefix string // of names in messages: the object within the body that this is
	items  []transport.ValidationItem
}

// body parses the request's body. The caller releases it.
func (c *call) body() (*body, error) { return c.bodyOr("") }

// bodyOr is body, and takes an empty one for the text.
func (c *call) bodyOr(absent string) (*body, error) {
	text, err := readBody(c.Request)
	if err != nil {
		return nil, err
	}
	if len(text) == 0 {
		text = []byte(absent)
	}
	doc, err := rawjson.Parse(text)
	if err != nil {
		item := transport.ValidationItem{Type: "json_invalid", Loc: []any{"body"}, Msg: "body: must be a JSON object: " + err.Error()}
		return nil, validation([]transport.ValidationItem{item})
	}
	b := &body{doc: doc, root: doc.Root()}
	if b.root.Kind() != rawjson.Object {
		doc.Release()
		item := transport.ValidationItem{Type: "object_type", Loc: []any{"body"}, Msg: "body: must be a JSON object"}
		return nil, validation([]transport.ValidationItem{item})
	}
	return b, nil
}

func (b *body) release() { b.doc.Release() }

func (b *body) bad(name, format string, args ...any) {
	b.items = append(b.items, problem("body", b.prefix+name, fmt.Sprintf(format, args...)))
}

// err is nil when every member kept its rule.
func (b *body) err() error {
	if len(b.items) == 0 {
		return nil
	}
	return validation(b.items)
}

// only notes every member whose name is not in the list.
func (b *body) only(names ...string) {
	allowed := make(map[string]bool, len(names))
	for _, n := range names {
		allowed[n] = true
	}
	for key := range b.root.EachMember() {
		if name := string(key); !allowed[name] && len(b.items) < 20 {
			b.bad(truncate.Runes(name, 64), "is not a field of this request")
		}
	}
}

// has reports whether the member is there, be it null.
func (b *body) has(name string) bool { return b.root.Has(name) }

// required is a text that must be there.
func (b *body) required(name string) string {
	if b.root.Get(name).IsAbsent() {
		b.bad(name, "is required")
		return ""
	}
	return optional.Value(b.text(name))
}

// text is an optional text.
func (b *body) text(name string) *string {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	s, ok := v.Str()
	if !ok {
		b.bad(name, "must be a string")
		return nil
	}
	return &s
}

// int is an optional integer.
func (b *body) int(name string) *int {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	n, ok := v.Int64()
	if !ok || int64(int32(n)) != n {
		b.bad(name, "must be an integer")
		return nil
	}
	i := int(n)
	return &i
}

// flag is an optional truth value.
func (b *body) flag(name string) *bool {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	t, ok := v.Bool()
	if !ok {
		b.bad(name, "must be true or false")
		return nil
	}
	return &t
}

// texts is an optional list of texts; nil when it is absent.
func (b *body) texts(name string, most int) []string {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	if v.Kind() != rawjson.Array || v.Len() > most {
		b.bad(name, "must be a list of at most %d strings", most)
		return nil
	}
	out := make([]string, 0, v.Len())
	for _, e := range v.Each() {
		s, ok := e.Str()
		if !ok {
			b.bad(name, "must be a list of strings")
			return nil
		}
		out = append(out, s)
	}
	return out
}

// id is an optional UUID.
func (b *body) id(name string) *uuid.UUID {
	s := b.text(name)
	if s == nil {
		return nil
	}
	id, err := uuid.Parse(*s)
	if err != nil {
		b.bad(name, "must be a UUID")
		return nil
	}
	return &id
}

// time is an optional instant.
func (b *body) time(name string) time.Time {
	s := b.text(name)
	if s == nil {
		return time.Time{}
	}
	t, ok := parseTime(*s)
	if !ok {
		b.bad(name, "must be an ISO 8601 time such as 2026-01-02T03:04:05Z")
	}
	return t
}

// handler serves one admitted request; an error that it returns is the answer.
type handler func(*API, http.ResponseWriter, *call) error

// doc is what docs/api.md says of a route.
type doc struct {
	group  string
	query  string
	body   string
	answer string
}

const pageQuery = "`cursor`, `limit` 1..5000"

// The groups of docs/api.md, in its order.
const (
	groupSystem   = "Server"
	groupKeys     = "API keys"
	groupProjects = "Projects"
	groupAgents   = "Agents"
	groupCommands = "Commands"
	groupRecords  = "Events, tasks, workers, queues"
	groupAudit    = "Audit"
)

// docGroups are the groups of docs/api.md, in its order.
func docGroups() []string {
	return []string{groupSystem, groupKeys, groupSetups, groupSignIn, groupProjects, groupMemberships, groupAgents, groupCommands, groupSchedules, groupFires,
		groupRecords, groupFailures, groupTrends, groupAutomation, groupNotifications, groupAudit, groupRooms, groupSaid,
		groupRoomAgents, groupConnections, groupPeople, groupDaemons, groupCopies, groupRoutes, groupJobs, groupBatches, groupPolicies}
}

// span is an optional positive duration.
func (q *query) span(name string) time.Duration {
	if !q.values.Has(name) {
		return 0
	}
	d, err := input.Duration(q.values.Get(name))
	if err != nil || d <= 0 {
		q.bad(name, "must be a positive duration such as 10m, 6h or 7d")
	}
	return d
}

// seconds is an optional number of seconds.
func (b *body) seconds(name string) *time.Duration {
	n := b.int(name)
	if n == nil {
		return nil
	}
	if *n < 1 {
		b.bad(name, "must be at least 1")
		return nil
	}
	d := time.Duration(*n) * time.Second
	return &d
}

// maxQueryWait is how long a request for inventory may wait for the answer.
const maxQueryWait = 120

// json is an optional value, as it came; nil when it is absent.
func (b *body) json(name string) *[]byte {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	text := append([]byte(nil), v.Raw()...)
	return &text
}

func isTrue(flag *bool) bool { return flag != nil && *flag }

// change sets the field when the body has it. A null leaves what is there.
func change[T any](_ *body, name string, read func(string) *T, field *access.Change[T]) {
	if v := read(name); v != nil {
		*field = access.SetTo(*v)
	}
}

// count is an optional number of at least low.
func (q *query) count(name string, low, absent int64) int64 {
	if !q.values.Has(name) {
		return absent
	}
	n, err := strconv.ParseInt(q.values.Get(name), 10, 64)
	if err != nil || n < low {
		q.bad(name, "must be an integer of at least %d", low)
		return absent
	}
	return n
}

// streamQuery reads what every stream is asked with.
func (a *API) streamQuery(q *query) (at position, follow bool) {
	at, err := a.parseStreamCursor(q.values.Get("cursor"))
	if err != nil {
		q.bad("cursor", "must be a cursor of a stream, 0 for the oldest record, or absent for new records only")
	}
	return at, q.flag("follow", true)
}

// ids is an optional list of UUIDs.
func (b *body) ids(name string, most int) []uuid.UUID {
	var out []uuid.UUID
	for _, s := range b.texts(name, most) {
		id, err := uuid.Parse(s)
		if err != nil {
			b.bad(name, "must be a list of UUIDs")
			return nil
		}
		out = append(out, id)
	}
	return out
}

// word is an optional text of a list.
func (b *body) word(name string, words []string) string {
	s := b.text(name)
	if s == nil {
		return ""
	}
	for _, w := range words {
		if *s == w {
			return w
		}
	}
	b.bad(name, "must be one of %v", words)
	return ""
}

// short is an optional text of 1 to limit characters.
func (b *body) short(name string, limit int) string {
	s := b.text(name)
	if s == nil {
		return ""
	}
	if !between(*s, 1, limit) {
		b.bad(name, "must have 1 to %d characters", limit)
		return ""
	}
	return *s
}

// is is an optional truth value that is false when absent.
func (b *body) is(name string) bool {
	v := b.flag(name)
	return v != nil && *v
}

// long is an optional integer of at least low.
func (b *body) long(name string, low int64) *int64 {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	n, ok := v.Int64()
	if !ok || n < low {
		b.bad(name, "must be an integer of at least %d", low)
		return nil
	}
	return &n
}

// within is an optional object with these members; nil when it is absent. take gives its mistakes to the body around it.
func (b *body) within(name string, members ...string) *body {
	v := b.root.Get(name)
	if v.IsAbsent() {
		return nil
	}
	if v.Kind() != rawjson.Object {
		b.bad(name, "must be an object")
		return nil
	}
	in := &body{doc: b.doc, root: v, prefix: name + "."}
	in.only(members...)
	return in
}

func (b *body) take(in *body) { b.items = append(b.items, in.items...) }

// wait is how long the caller waits for an answer of daemons.
func (q *query) wait() time.Duration {
	n := q.count("wait", 0, 0)
	if n > maxQueryWait {
		q.bad("wait", "must be 0 to %d seconds", maxQueryWait)
	}
	return time.Duration(n) * time.Second
}

func orNilID(id *uuid.UUID) uuid.UUID {
	if id == nil {
		return uuid.Nil
	}
	return *id
}
