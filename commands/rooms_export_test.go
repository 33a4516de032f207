package commands

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestRoomsExport(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	r.url = serveForTest(t, r.dir)
	runJSON(t, r, cli.ExitOK, &struct{}{}, "rooms", "create", "plaza")
	runJSON(t, r, cli.ExitOK, &struct{}{}, "rooms", "say", "plaza", "hello")
	var got struct{ Export shape.RoomExport }
	path := filepath.Join(t.TempDir(), "plaza.zip")
	runJSON(t, r, cli.ExitOK, &got, "rooms", "export", "plaza", path)
	_, err := os.Stat(path)
	if err != nil || got.Export.Messages != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
}
