// Package precondition lets the caller of an operation run code in the operation's own transaction, before its effect. What that
// code checks still holds at the effect, and what it writes is committed with the effect or not at all.
package precondition

import (
	"context"

	"signalbox/store"
)

type key struct{}

// With attaches a precondition to the context. Only operations that call Check honour it.
func With(ctx context.Context, check func(*store.Tx) error) context.Context {
	return context.WithValue(ctx, key{}, check)
}

// Check runs the context's precondition, if it has one. After an error the transaction must be rolled back.
func Check(ctx context.Context, tx *store.Tx) error {
	if check, ok := ctx.Value(key{}).(func(*store.Tx) error); ok {
		return check(tx)
	}
	return nil
}
