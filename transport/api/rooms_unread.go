package api

import (
	"context"
	"fmt"
	"hash/fnv"
	"strconv"
	"time"

	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/reading"
	"signalbox/appliance/room/timeline"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// awaitNews calls look until it reports news, the time is over or the server drains; in between it sleeps until a key is woken
// that look has named to watch. look runs again when it has named a new key, so that no commit falls between reading and watching.
func (a *API) awaitNews(c *call, wait time.Duration, look func(watch func(key any)) (news bool, err error)) error {
	if wait == 0 {
		_, err := look(func(any) {})
		return err
	}
	ctx, cancel := transport.Parked(c.Context())
	defer cancel()
	timer := a.opts.Clock.NewTimer(wait)
	defer timer.Stop()
	woken, watches := make(chan struct{}, 1), map[any]*wake.Watch{}
	hint := func() { wake.Hint(woken) }
	defer func() {
		for _, w := range watches {
			w.Stop()
		}
	}()
	for {
		news, err := look(func(key any) {
			if watches[key] == nil {
				watches[key] = a.Hub.Notify(key, hint)
				hint()
			}
		})
		if news || err != nil {
			return err
		}
		select {
		case <-woken:
		case <-timer.C():
			return nil
		case <-ctx.Done():
			return context.Cause(c.Context())
		}
	}
}

func (a *API) listUnread(c *actorCall, q shape.UnreadQuery) (out shape.UnreadRooms, err error) {
	err = a.awaitNews(c.call, q.Wait.Duration(), func(watch func(any)) (bool, error) {
		watch(timeline.PersonKey{PersonNo: c.by.No})
		watch(reading.ReadKey{PersonNo: c.by.No})
		rooms, err := a.Rooms.Reading.Unread(c.ctx, c.by)
		mark := fnv.New64a()
		for _, u := range rooms {
			watch(timeline.RoomKey{RoomNo: u.RoomNo})
			fmt.Fprintln(mark, u.RoomID, u.Head, u.Read, u.Count, u.Mentions)
		}
		out = shape.UnreadRooms{Rooms: each(rooms, showUnread), Mark: strconv.FormatUint(mark.Sum64(), 16)}
		return out.Mark != q.Mark, err
	})
	return out, err
}

func showUnread(u *reading.Unread) shape.UnreadRoom {
	out := shape.UnreadRoom{RoomID: u.RoomID.String(), Name: u.RoomName, Head: u.Head, Read: u.Read, Unread: u.Count, Mentions: u.Mentions}
	if u.Mention != nil {
		out.LastMention = new(showItem(u.RoomID, u.Mention))
	}
	return out
}

func (a *API) markRead(c *roomCall, body deferred[shape.ReadMarker]) (none, error) {
	in, err := body.get()
	if err != nil {
		return none{}, err
	}
	if in.Thread != "" { // an outsider must learn nothing of the room's threads
		if err := a.mayHear(c.ctx, c.by, c.room); err != nil {
			return none{}, err
		}
	}
	return none{}, a.Rooms.Reading.MarkRead(c.ctx, c.by.No, c.room.No, reading.Seen{Position: in.Position, Thread: in.Thread.ID(), Folded: in.Folded})
}

// standing is what the caller is to a room.
func standing(by room.Actor, r *room.Room, people []room.PersonMember) shape.Standing {
	s := shape.Standing{PersonID: by.ID.String(), Name: by.Name, MayDelete: r.MayDelete(by), Manages: r.MayDelete(by)}
	for i := range people {
		if m := &people[i]; m.Person.No == by.No {
			s.Member, s.Manages = true, s.Manages || m.Manager && !r.ClosedTo(by)
		}
	}
	s.MayChange, s.MayInvite = s.Manages, s.Manages || r.MayWrite(by)
	return s
}
