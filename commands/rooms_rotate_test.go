package commands

import (
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/sim/roomclient"
)

func openSocket(t *testing.T, agent roomclient.Config, id string) *roomclient.Stream {
	socket, err := roomclient.Dial(t.Context(), &agent, roomclient.Current(id))
	if err != nil {
		t.Fatal(err)
	}
	appliancetest.Attach(t.Context(), t, &agent, socket)
	return socket
}

func TestReplacingAKeyClosesItsWebSocket(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"roomagents rotate bot --yes", "roomagents register bot --overwrite"} {
		s := appliancetest.Start(t)
		run := expecting(t, s)
		socket := openSocket(t, s.RoomAgent("bot"), uuid.NewString())
		other := uuid.NewString()
		openSocket(t, s.RoomAgent("other"), other)

		run(cli.ExitOK, "closed 1 connection of bot", line)
		<-socket.Done()
		run(cli.ExitOK, other, "connections list")
	}
}
