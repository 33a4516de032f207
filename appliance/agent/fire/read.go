package fire

import (
	"context"
	"encoding/binary"
	"math"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// maxRunRows limits the fires of one answer (agents H.6).
const maxRunRows = 5000

// Get returns a fire of the project by its fire_id; NotFound when there is none.
func (f *Fires) Get(ctx context.Context, projectNo int64, fireID uuid.UUID) (fire Fire, err error) {
	fire, err = store.Get(ctx, f.st, func(tx store.Reader) (Fire, error) { return fireOfProject(tx, projectNo, fireID) })
	return fire, fault.Named(err, "fire")
}

// Place is the cursor of a fire: when it was fired and, in the form of an id, its number, which tells fires of one moment
// apart. So a page goes on where the one before ended, also when retention has removed that fire.
func (f *Fire) Place() agent.Cursor {
	c := agent.Cursor{At: f.FiredAt}
	binary.BigEndian.PutUint64(c.ID[8:], uint64(f.No))
	return c
}

// PlaceNo is the number in a cursor of fires.
func PlaceNo(c agent.Cursor) int64 { return int64(binary.BigEndian.Uint64(c.ID[8:]) & math.MaxInt64) }

// List returns a page of the project's fires, newest first. Its cursors are those of Fire.Place.
func (f *Fires) List(ctx context.Context, projectNo int64, filter Filter, page agent.Page) (fires []Fire, err error) {
	if filter.Status != "" && !filter.Status.Valid() {
		return nil, fault.Field("status", "must be pending, accepted, buffered, delivered, failed, acked_success, acked_failed or buffer_expired")
	}
	return store.Get(ctx, f.st, func(tx store.Reader) ([]Fire, error) { return selectFires(tx, projectNo, filter, page) })
}

// OfSchedule returns the newest fires of a schedule, newest first; NotFound when the project has no such schedule.
func (f *Fires) OfSchedule(ctx context.Context, projectNo int64, schedule uuid.UUID, limit int) (fires []Fire, err error) {
	fires, err = store.Get(ctx, f.st, func(tx store.Reader) ([]Fire, error) {
		return firesOfSchedule(tx, projectNo, schedule, limit)
	})
	return fires, fault.Named(err, "schedule")
}

// Runs returns the newest fires of every schedule of the project, perSchedule each and at most 5000 in all,
// newest first. more reports that the limit of 5000 left some out.
func (f *Fires) Runs(ctx context.Context, projectNo int64, perSchedule int) (fires []Fire, more bool, err error) {
	err = f.st.View(ctx, func(tx store.Reader) error {
		// Fewer runs of each, so that frequent schedules do not crowd out the nightly ones.
		for n := perSchedule; ; n /= 2 {
			fires, err = fireRuns(tx, projectNo, n, maxRunRows+1)
			more = more || len(fires) > maxRunRows
			if err != nil || len(fires) <= maxRunRows || n <= 1 {
				fires = fires[:min(len(fires), maxRunRows)]
				return err
			}
		}
	})
	return fires, more, err
}

// Resolve returns the fire_ids of the project that start with the hex digits of prefix, at most 10.
func (f *Fires) Resolve(ctx context.Context, projectNo int64, prefix string) ([]uuid.UUID, error) {
	return agent.ResolvePrefix(ctx, f.st, projectNo, prefix, firesWithPrefix)
}

// Waiting returns how many fires are buffered, over all projects.
func (f *Fires) Waiting(ctx context.Context) (n int, err error) {
	return store.Get(ctx, f.st, pendingCount)
}
