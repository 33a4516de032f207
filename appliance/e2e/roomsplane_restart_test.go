package e2e

import (
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/sim/roomclient"
)

// roleHolder is a client that got its room by a placement and holds a role there: nothing that it declares when it opens.
type roleHolder struct {
	cfg    *roomclient.Config
	room   string
	open   roomclient.Open
	stream *roomclient.Stream
	state  roomclient.State
}

func (h *roleHolder) caller() roomclient.Caller {
	return roomclient.Caller{ConnectionID: h.open.ConnectionID, SessionID: "session"}
}

// roleHolders makes one on each transport.
func roleHolders(t *testing.T, s *appliancetest.Server) map[string]*roleHolder {
	all := map[string]*roleHolder{}
	for via := range carriers {
		h := &roleHolder{cfg: enlist(s, via), open: opening(func(o *roomclient.Open) { o.Filter = "addressed" })}
		h.room = seats(s, via, h.cfg)
		speak(t, s, h.room, "@"+via+" before it connected")
		must(t, s.Try("POST", "/rooms/"+h.room+"/roles", map[string]any{"name": "chair", "exclusive": true}, nil))
		h.stream, h.state = join(t, via, h.cfg, h.open)
		must(t, h.cfg.Op(limit(t), h.caller(), "connect_to_room", map[string]string{"room_id": h.room}, nil))
		must(t, h.cfg.Op(limit(t), h.caller(), "assume_role", map[string]string{"role": "chair"}, nil))
		next(t, h.stream, roomclient.FrameChanged, nil)
		all[via] = h
	}
	return all
}

// stopUnder stops the appliance, and moves its clock only once the drain has begun.
func stopUnder(t *testing.T, s *appliancetest.Server, all map[string]*roleHolder) {
	s.Signal()
	over(t, all["sse"].stream)
	s.Stop()
}

func TestRoomsOverARestart(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	all := roleHolders(t, s)
	for _, c := range []struct{ crash, namesCursor bool }{{true, false}, {false, false}, {true, true}, {false, true}} {
		if c.crash { // from here on nothing reaches the disk
			s.Faults.FailCommits(fault.New(fault.Unavailable, "killed"))
		}
		stopUnder(t, s, all)
		s.Faults.FailCommits(nil)
		s.Restart()
		for via, h := range all {
			h.cfg = back(s, h.cfg)
			speak(t, s, h.room, "@chair 1", "for nobody", "@chair 2")
			o := h.open
			o.ExpectedGeneration = new(h.state.Generation)
			if c.namesCursor {
				o.StartFrom = new(h.stream.Cursor())
			}
			if h.stream, h.state = join(t, via, h.cfg, o); !slices.Equal(h.state.Rooms, []string{h.room}) {
				t.Fatalf("%+v: %s is back with %+v", c, via, h.state)
			}
			must(t, h.cfg.Op(limit(t), h.caller(), "post_message", map[string]string{"body": "still placed"}, nil))
			speak(t, s, h.room, "@chair 3")
			last := hears(t, h.stream, "@chair 1", "@chair 2", "@chair 3")
			if via != "sse" { // the test's clock leaves a socket no time to answer the close frame
				_, err := h.cfg.Beat(limit(t), roomclient.BeatRequest{ConnectionID: o.ConnectionID, Cursor: last, Generation: &h.state.Generation})
				must(t, err)
			}
		}
	}

	// What ends without a request of the client is written too.
	for _, h := range all {
		s.Detach(h.stream)
	}
	s.Eventually("the lapse on disk", func() bool {
		s.Clock.Advance(aliveStep)
		return s.Count(`SELECT count(*) FROM room_connections`) == 0
	})
}

func TestARestoreVoidsConnectionsAndCursorsOfLostAgents(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	all := roleHolders(t, s)
	stopUnder(t, s, all)
	older := t.TempDir() + "/older.db"
	copyFile(t, s.DatabasePath(), older)
	s.Restart()
	_, cursor := recreate(t, s, "sse", 0)
	s.Stop()
	copyFile(t, older, s.DatabasePath())
	s.Restart()
	for via, h := range all {
		cfg := back(s, h.cfg)
		_, state := join(t, via, cfg, h.open)
		if held, err := cfg.RenewLease(limit(t), h.open.ConnectionID); held || err != nil || len(state.Rooms) > 0 {
			t.Errorf("%s: role %v, %v, rooms %v", via, held, err, state.Rooms)
		}
	}
	_, cursor = recreate(t, s, "sse", cursor)

	// The same copy once more must not give the same numbers once more.
	s.Stop()
	s.Clock.Advance(time.Minute)
	copyFile(t, older, s.DatabasePath())
	s.Restart()
	recreate(t, s, "sse", cursor-1)
}

func TestARestoreAnnouncesTheMentionsThatItDrops(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	speak(t, s, seats(s, "plaza", enlist(s, "bot")), "@bot deploy", "chatter")
	restoreServer(t, s, backUpServer(t, s))
	for range 2 { // a later start does not repeat it
		const notices = `SELECT count(*) FROM room_items n JOIN room_items root ON root.item_no = n.thread_root_no
			WHERE n.body LIKE 'bot may have handled this before the server went back%' AND root.body = '@bot deploy'`
		if n := s.Count(notices); n != 1 {
			t.Fatalf("%d notices, want 1", n)
		}
		s.Restart()
	}
}

// recreate makes the agent "bot" and has it hear three posts from an old cursor, behind a gap unless that is 0.
func recreate(t *testing.T, s *appliancetest.Server, via string, old int64) (cfg *roomclient.Config, cursor int64) {
	t.Helper()
	cfg = enlist(s, "bot")
	speak(t, s, seats(s, "plaza", cfg), "1", "2", "3")
	st, _ := join(t, via, cfg, opening(covering, resuming(old)))
	defer st.Drop()
	if old > 0 {
		var gap roomclient.Gap
		if next(t, st, roomclient.FrameGap, &gap); !gap.AllRooms || gap.ResumedAt <= old {
			t.Errorf("from %d: %+v", old, gap)
		}
	}
	return cfg, hears(t, st, "1", "2", "3")
}

func TestARecreatedAgentGivesOldCursorsAGap(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	cfg, last := recreate(t, s, "sse", 0)
	for via := range carriers {
		for _, old := range []int64{last, 1, 0} {
			must(t, s.Try(http.MethodDelete, "/room-agents/"+cfg.AgentID.String(), nil, nil))
			cfg, last = recreate(t, s, via, old)
		}
	}
	if _, state := join(t, "sse", enlist(s, "other"), opening()); state.Cursor != 0 {
		t.Errorf("an agent with a new name begins after %d", state.Cursor)
	}
}

func TestStreamsOfBothTransportsBoundWhatLiesUnsent(t *testing.T) {
	needs.Linux(t)
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	roleHolders(t, s)
	files, err := os.ReadDir("/proc/self/fd")
	must(t, err)
	bounded := 0
	for _, f := range files {
		fd, _ := strconv.Atoi(f.Name())
		local, _ := unix.Getsockname(fd)
		if at, ok := local.(*unix.SockaddrInet4); ok && strings.HasSuffix(s.URL(), ":"+strconv.Itoa(at.Port)) {
			if n, _ := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); n > 0 {
				bounded++
			}
		}
	}
	if bounded < len(carriers) {
		t.Errorf("%d sockets are bounded, want one for each transport", bounded)
	}
}
