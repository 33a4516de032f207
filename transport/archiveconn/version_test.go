package archiveconn_test

import (
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Archive 2.1: a daemon of another minor registers, is told which side to upgrade, and has nothing but heartbeats acknowledged.
func TestTheLowerMinorIsNegotiated(t *testing.T) {
	r := newRig(t)
	for minor, advice := range map[uint32]string{0: "upgrade it", archive.Minor - 1: "upgrade it", archive.Minor + 1: "upgrade the server"} {
		c := r.dial()
		announce := func(e *pb.Envelope) { e.Version.Minor = minor }
		request := c.request()
		request.ProtocolVersion.Minor = minor
		c.send(announce, func(e *pb.Envelope) { e.Payload = &pb.Envelope_RegisterRequest{RegisterRequest: request} })
		response := c.read().GetRegisterResponse()
		if got := response.GetNegotiatedVersion(); got.GetMajor() != 2 || got.GetMinor() != min(minor, archive.Minor) {
			t.Fatalf("minor %d negotiated %v", minor, got)
		}
		c.generation = response.GetConnectionGeneration()
		if told := c.read().GetProtocolError(); told.GetFatal() || !strings.HasSuffix(told.GetError().GetMessage(), advice) {
			t.Errorf("minor %d was told %v", minor, told)
		}
		c.send(announce, event(pb.JobEventKind_JOB_EVENT_KIND_STEP_STARTED, 1))
		c.raw(websocket.TextMessage, []byte(`{"ofAnotherSchema":1}`))
		c.send(announce, heartbeat(1))
		if e := c.read(); e.GetHeartbeatAck() == nil {
			t.Errorf("minor %d was answered %v", minor, e)
		}
	}
}

// Archive 2.2. The tests' own decoder would take numbers as well.
func TestControlWritesIntegersAsStringsAndEnumsByName(t *testing.T) {
	r := newRig(t)
	c := r.dial().register()
	for _, want := range []string{`"sequence":"1"`, `"code":"ERROR_CODE_PROTOCOL_VIOLATION"`} {
		c.send(heartbeat(1)) // The second one breaks the sequence.
		_, text, err := c.ws.ReadMessage()
		testkit.NoError(t, err)
		if !strings.Contains(strings.ReplaceAll(string(text), " ", ""), want) {
			t.Errorf("%s lacks %s", text, want)
		}
	}
}
