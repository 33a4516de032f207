package commands

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestRoomsExport(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	r.url = serveForTest(t, r.dir)
	runJSON(t, r, ExitOK, &struct{}{}, "rooms", "create", "plaza")
	runJSON(t, r, ExitOK, &struct{}{}, "rooms", "say", "plaza", "hello")
	var got struct{ Export shape.RoomExport }
	path := filepath.Join(t.TempDir(), "plaza.zip")
	runJSON(t, r, ExitOK, &got, "rooms", "export", "plaza", path)
	whole, err := os.ReadFile(path)
	if err != nil || got.Export.Messages != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	for size := range int64(len(whole)) {
		if _, err := readRoomExport(bytes.NewReader(whole[:size]), size); err == nil {
			t.Fatalf("%d of %d bytes pass for a whole export", size, len(whole))
		}
	}
}
