package e2e

import (
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// previewRestore returns a restore whose preview has ended.
func (r *archiveRig) previewRestore(request shape.NewRestore) (made shape.Restore) {
	r.t.Helper()
	r.Do("POST", "/archive/restores", request, 202, &made)
	return r.awaitRestore(made.ID)
}

func (r *archiveRig) awaitRestore(id string) (x shape.Restore) {
	r.t.Helper()
	r.Do("GET", "/archive/restores/"+id+"?wait=60", nil, 200, &x)
	return x
}

// turnRestore starts or undoes a restore, and fails unless it ends in a state.
func (r *archiveRig) turnRestore(id, verb, want string) shape.Restore {
	r.t.Helper()
	r.Do("POST", "/archive/restores/"+id+"/"+verb, nil, 200, nil)
	x := r.awaitRestore(id)
	if x.State != want {
		r.t.Fatalf("the restore is %s (%s; %q), want %s", x.State, optional.Value(x.Error), x.Sum().Problems, want)
	}
	return x
}

// restoreDirectory runs a restore to its end.
func (r *archiveRig) restoreDirectory(request shape.NewRestore) shape.Restore {
	r.t.Helper()
	made := r.previewRestore(request)
	if made.State != "previewed" {
		r.t.Fatalf("the restore is %s: %s", made.State, optional.Value(made.Error))
	}
	return r.turnRestore(made.ID, "start", "completed")
}
