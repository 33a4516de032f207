package roommcp_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/appliance/room/operation"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

type object = map[string]any

// longText never repeats itself, and has characters of several bytes and ones that JSON escapes.
func longText(size int) string {
	var b strings.Builder
	for b.Len() < size {
		fmt.Fprintf(&b, "€\"<\n%d", b.Len())
	}
	return b.String()
}

// small is must for a result that has to stay under 40 KB.
func (h *host) small(tool string, args object) []byte {
	h.r.t.Helper()
	text := h.must(tool, args)
	if len(text) >= 40_000 {
		h.r.t.Fatalf("%s returned %d bytes", tool, len(text))
	}
	return []byte(text)
}

// after polls with a cursor, or nil.
func (h *host) after(cursor any) (w waited) {
	h.r.t.Helper()
	h.r.ok("answer", json.Unmarshal(h.small("wait_for_messages", object{"timeout_seconds": 0, "after": cursor}), &w))
	return w
}

// joined follows next_part and returns the whole result.
func (h *host) joined(tool string, args object) (whole []byte) {
	h.r.t.Helper()
	args = maps.Clone(args)
	for {
		var part struct {
			Notice, Text string
			Next         string `json:"next_part"`
		}
		got := h.small(tool, args)
		if json.Unmarshal(got, &part) != nil || part.Notice == "" {
			return got
		}
		whole = append(whole, part.Text...)
		if part.Next == "" {
			return whole
		}
		args["part"] = part.Next
	}
}

// hangUp ends the only session.
func (h *host) hangUp() {
	h.r.ok("close", h.Close())
	testkit.Eventually(h.r.t, "closed", func() bool { return h.r.server.Sessions() == 0 })
}

// drain calls next until nothing more is waiting, and returns the messages with their parts joined.
func (r *rig) drain(next func(cursor int64) waited) (bodies []string, cursor int64) {
	r.t.Helper()
	for range 50 {
		w := next(cursor)
		if w.Part != nil && w.Part.Offset > 0 && len(bodies) > 0 {
			bodies[len(bodies)-1] += w.bodies()[0]
		} else {
			bodies = append(bodies, w.bodies()...)
		}
		cursor = w.Cursor
		if !w.More {
			return bodies, cursor
		}
	}
	r.t.Fatal("the events never end")
	return nil, 0
}

func TestAWaitAcknowledgesOnlyWhatItReturned(t *testing.T) {
	r := newRig(t)
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprint("@fox ", i, longText(4000)))
		r.say(r.room, want[i])
	}
	got, _ := r.drain(func(int64) waited {
		h := r.host("fox", false)
		w := h.after(nil)
		last := w.Events[len(w.Events)-1].ID
		if len(r.conns.Deliveries(r.fox.No, last)) != 1 || len(r.conns.Deliveries(r.fox.No, last+1)) != 0 {
			t.Errorf("the deliveries do not end at event %d", last)
		}
		h.must("post_message", object{"room_id": "ops", "body": "done"})
		h.hangUp()
		return w
	})
	if !slices.Equal(got, want) {
		t.Errorf("got %.10q", got)
	}
}

func TestALongMentionComesInParts(t *testing.T) {
	want := []string{"@fox before", "@fox one " + longText(90_000), "@fox two " + strings.Repeat("\x01", 9000), "@fox after"}
	for name, next := range map[string]func(*host, int64) waited{
		"with cursors": func(h *host, cursor int64) waited { return h.after(cursor) },
		"every answer is lost once": func(h *host, cursor int64) waited {
			h.after(cursor)
			return h.after(cursor)
		},
		"no cursors, and a reply to every part": func(h *host, _ int64) waited {
			defer h.must("post_message", object{"room_id": "ops", "body": "reading"})
			return h.after(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothVersions(t, func(t *testing.T, r *rig) {
				for _, body := range want {
					r.say(r.room, body)
				}
				h := r.host("fox", false)
				got, cursor := r.drain(func(cursor int64) waited { return next(h, cursor) })
				if !slices.Equal(got, want) || len(h.after(cursor).Events) > 0 {
					t.Errorf("got %.20q", got)
				}
				r.host("fox", false).gets()
			})
		})
	}
}

func TestAMentionIsNotDeliveredBeforeItsLastPart(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		body := "@fox " + longText(90_000)
		r.say(r.room, body)
		h := r.host("fox", false)
		second := h.after(h.after(nil).Cursor)
		if got := r.conns.Deliveries(r.fox.No, second.Events[0].ID); len(got) > 0 {
			t.Errorf("delivered: %+v", got)
		}
		if r.version == withSessions {
			other := r.host("fox", false)
			other.gets()
			r.ok("close", other.Close())
			h.hangUp()
		}
		h = r.host("fox", false)
		if got, _ := r.drain(func(int64) waited { return h.after(nil) }); !slices.Equal(got, []string{body}) {
			t.Errorf("the next host got %.20q", got)
		}
	})
}

func TestPartsGoOnInANewSessionAndIncludeAttachments(t *testing.T) {
	r := newRig(t)
	d := timeline.Draft{Actor: r.owl.Actor(), RoomID: r.room, Body: "@fox " + longText(40_000)}
	for range 100 {
		d.Attachments = append(d.Attachments, room.Attachment{Filename: strings.Repeat(`"`, 250), Media: "key"})
	}
	_, err := r.log.Post(r.ctx, d)
	r.ok("post", err)
	attachments := 0
	got, _ := r.drain(func(cursor int64) waited {
		h := r.host("fox", false)
		defer h.hangUp()
		w := h.after(cursor)
		attachments += len(w.Events[0].Data.Payload.Attachments)
		return w
	})
	if !slices.Equal(got, []string{d.Body}) || attachments != 100 {
		t.Errorf("got %.20q and %d attachments", got, attachments)
	}
}

func TestPartsBeginAgainAfterAnEdit(t *testing.T) {
	r := newRig(t)
	posted, err := r.log.Post(r.ctx, timeline.Draft{Actor: r.owl.Actor(), RoomID: r.room, Body: "@fox old " + longText(50_000)})
	r.ok("post", err)
	h := r.host("fox", false)
	first := h.after(nil)
	var part object
	r.ok("part", json.Unmarshal(h.small("read_context", object{"room_id": "ops"}), &part))
	r.ok("edit", r.db.Update(r.ctx, "edit", func(tx *store.Tx) error {
		_, err := r.log.Edit(tx, posted.Item, "@fox new "+longText(50_000))
		return err
	}))
	if got := h.after(first.Cursor); got.Part.Offset != 0 || !strings.HasPrefix(got.bodies()[0], "@fox new") {
		t.Errorf("got %.20q", got.bodies())
	}
	h.refused("read_context", object{"room_id": "ops", "part": part["next_part"]}, "has changed")
	for _, bad := range []any{"next", "-1-0", "999999999-0", 2} {
		h.refused("read_context", object{"room_id": "ops", "part": bad}, "part: ")
	}
}

func TestHistoryComesInPagesThatFit(t *testing.T) {
	r := newRig(t)
	h := r.host("fox", false)
	h.enter(r.room)
	missed := func() int64 {
		r.say(r.room, "@fox")
		return *h.gets("@fox").Events[0].Data.Missed.Count
	}
	want := []string{longText(60_000)}
	root, err := r.log.Post(r.ctx, timeline.Draft{Actor: r.owl.Actor(), RoomID: r.room, Body: want[0]})
	r.ok("post", err)
	for i := range 10 {
		want = append(want, fmt.Sprint(i, longText(6000)))
		_, err := r.log.Post(r.ctx, timeline.Draft{Actor: r.owl.Actor(), RoomID: r.room, Body: want[i+1], ThreadID: root.Item.ID.String()})
		r.ok("reply", err)
	}
	var got []string
	for args := (object{}); ; {
		var page struct {
			Threads []struct {
				Root    struct{ Body string }
				Replies []struct{ Body string }
			}
			Truncated bool
			Oldest    int64 `json:"oldest_timestamp"`
		}
		r.ok("page", json.Unmarshal(h.joined("read_context", args), &page))
		if got == nil && missed() != 11 {
			t.Error("the first page counts as having read everything")
		}
		for _, thread := range page.Threads {
			for _, reply := range slices.Backward(thread.Replies) {
				got = append(got, reply.Body)
			}
			if thread.Root.Body != "" {
				got = append(got, thread.Root.Body)
			}
		}
		if !page.Truncated {
			break
		}
		args["before"] = time.UnixMilli(page.Oldest).UTC()
	}
	slices.Reverse(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %.10q", got)
	}
	r.say(r.room, "news")
	h.small("read_context", nil)
	if n := missed(); n != 0 {
		t.Errorf("%d missed after reading all that was new", n)
	}
}

func TestLargeResultsComeInParts(t *testing.T) {
	r := newRig(t)
	h, table := r.host("fox", false), r.table()
	h.small("create_room", object{"name": "big", "description": "big", "agent_names": []string{"fox"}})
	h.small("connect_to_room", object{"room_id": "big"})
	text := strings.Repeat("€\"", 10_000)
	h.small("create_room_document", object{"name": "notes", "content": longText(100_000)})
	h.small("define_role", object{"name": "lead", "instructions": text, "exclusive": true})
	if got := h.small("update_room", object{"room_id": "big", "instructions": text}); !strings.Contains(string(got), "do not repeat") {
		t.Errorf("update_room: %.200s", got)
	}
	for tool, args := range map[string]object{"load_internal_documents": {}, "connect_to_room": {"room_id": "big"},
		"get_room_detail": {"room_id": "big"}, "get_role_detail": {"role_name": "lead"}, "assume_role": {"role": "lead"}} {
		got, err := json.Marshal(json.RawMessage(h.joined(tool, args)))
		r.ok(tool, err)
		raw, err := json.Marshal(args)
		r.ok(tool, err)
		whole, err := table.Call(r.ctx, operation.Call{Agent: r.fox, Name: tool, Args: raw, HasConnection: true,
			ConnectionID: r.only(r.fox).ConnectionID})
		r.ok(tool, err)
		if want, _ := json.Marshal(whole); len(want) < 40_000 || !slices.Equal(got, want) {
			t.Errorf("%s: the parts have %d bytes, the operation's result %d", tool, len(got), len(want))
		}
	}
	if got := r.host("fox", false).small("connect_to_room", object{"room_id": "big"}); !strings.Contains(string(got), `"warning":"`) {
		t.Errorf("no warning of the takeover in %.300s", got)
	}
}

func TestExplicitLimitsAreKept(t *testing.T) {
	r := newRig(t)
	body := "@fox " + longText(60_000)
	r.say(r.room, body)
	r.say(r.room, body)
	if got := r.host("fox", false).must("read_context", object{"room_id": "ops", "limit": 2}); strings.Count(got, "@fox ") != 2 {
		t.Errorf("limit 2 returned %.200s", got)
	}
	h, err := r.connect("/mcp?max_result_bytes=1000000", r.keys["fox"], false)
	r.ok("connect", err)
	h.gets(body, body)
	r.ok("close", h.Close())
	for _, bad := range []string{"", "39999", "1MB", "64000001"} {
		if h, err := r.connect("/mcp?max_result_bytes="+bad, r.keys["fox"], false); err == nil {
			t.Errorf("max_result_bytes=%s is accepted", bad)
			r.ok("close", h.Close())
		}
	}
}
