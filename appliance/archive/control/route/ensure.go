package route

import (
	"context"
	"fmt"

	"github.com/google/uuid"
)

// Ensure returns a route between the daemons of n, a ready one if possible. It creates n only where there is none, since a second
// would bypass the kind that a user chose for the first. The exception is a caller that needs streams, as backups do: its route gets
// the limits of the other.
func (r *Routes) Ensure(ctx context.Context, n New, needsStreams bool) (id uuid.UUID, created bool, err error) {
	r.ensuring.Lock()
	defer r.ensuring.Unlock()
	all, err := r.List(ctx, false)
	taken := map[string]bool{}
	for _, v := range all {
		if taken[v.Name] = true; v.Source.Ref.ID != n.Source || v.Target.Ref.ID != n.Target {
			continue
		}
		if n.Options = v.Message.GetOptions(); (v.Streams() || !needsStreams) && (id == uuid.Nil || v.Verdict.Ready) {
			id = v.ID
		}
	}
	if err != nil || id != uuid.Nil {
		return id, false, err
	}
	for i, stem := 2, n.Name; taken[n.Name]; i++ {
		n.Name = fmt.Sprintf("%s-%d", stem, i)
	}
	id, err = r.Create(ctx, n)
	return id, err == nil, err
}
