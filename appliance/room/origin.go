package room

import (
	"context"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// Origin is where a request came from, for the audit log.
type Origin struct {
	Principal string // credential that acts for a person, such as the id of an API key; "": the actor itself
	KeyName   string // of that credential, if it is an API key
	SourceIP  string
	UserAgent string
}

type originKey struct{}

// WithOrigin returns a context that carries the origin of a request down to the audit rows it leaves.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin that the context carries, or the zero Origin.
func OriginOf(ctx context.Context) Origin {
	o, _ := ctx.Value(originKey{}).(Origin)
	return o
}

// Audit appends a row with the origin that the context carries. by is the id of whoever acted; "" is a stranger.
func Audit(ctx context.Context, tx *store.Tx, log *audit.Log, by string, e audit.Entry, metadata map[string]any) error {
	from := OriginOf(ctx)
	e.UserID, e.SourceIP, e.UserAgent = optional.Of(by), optional.Of(from.SourceIP), optional.Of(from.UserAgent)
	return log.AppendWith(tx, e, metadata)
}

// Via is where a user has written in person. It is empty for what a program may have sent, which answers no question.
type Via string

// The places where users can answer questions.
const (
	ViaConsole Via = "console"
	ViaChat    Via = "chat"
)
