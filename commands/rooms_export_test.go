package commands

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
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

func TestTruncatedExportIsRefused(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	manifest := testkit.Must(w.Create(shape.RoomExportManifest))
	if err := errors.Join(json.NewEncoder(manifest).Encode(shape.RoomExport{Messages: 1}), w.Close()); err != nil {
		t.Fatal(err)
	}
	whole := packed.Bytes()
	if _, err := readRoomExport(bytes.NewReader(whole), int64(len(whole))); err != nil {
		t.Fatal(err)
	}
	for size := range int64(len(whole)) {
		if _, err := readRoomExport(bytes.NewReader(whole[:size]), size); err == nil {
			t.Fatalf("%d of %d bytes pass for a whole export", size, len(whole))
		}
	}
}
