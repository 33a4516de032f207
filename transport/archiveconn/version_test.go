package archiveconn_test

import (
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/registry"
)

// Archive 2.1, 2.2: only a daemon that is ahead of control may send fields that control does not know.
func TestTheLowerMinorIsNegotiated(t *testing.T) {
	r := newRig(t)
	for _, minor := range []uint32{0, registry.Minor, registry.Minor + 1} {
		c := r.dial()
		announce := func(e *pb.Envelope) { e.Version.Minor = minor }
		request := c.request()
		request.ProtocolVersion.Minor = minor
		c.send(announce, func(e *pb.Envelope) { e.Payload = &pb.Envelope_RegisterRequest{RegisterRequest: request} })
		response := c.read().GetRegisterResponse()
		if got := response.GetNegotiatedVersion(); got.GetMajor() != 2 || got.GetMinor() != min(minor, registry.Minor) {
			t.Fatalf("minor %d negotiated %v", minor, got)
		}
		c.generation = response.GetConnectionGeneration()

		beat := string(c.frame(c.envelope(announce, heartbeat(1))))
		c.raw(websocket.TextMessage, []byte(swap(`"sequence":"1"`, `"sequence":"1","novelty":1`)(beat)))
		if minor <= registry.Minor {
			c.wantViolation("")
		} else if e := c.read(); e.GetHeartbeatAck() == nil {
			t.Errorf("a newer daemon was answered %v", e)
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
