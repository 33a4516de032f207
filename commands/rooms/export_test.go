package rooms

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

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
