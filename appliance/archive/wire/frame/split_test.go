package frame

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
)

func TestAManifestInPartsIsTheSame(t *testing.T) {
	var files []string
	for _, index := range "1234567" {
		files = append(files, `{"index":`+string(index)+`, "path":"\\\"],{files\\`+strings.Repeat("x", partBytes/3)+`"}`)
	}
	list := strings.Join(files, " ,\n")
	for text, inParts := range map[string]bool{
		`{"jobId":"files", "artifacts":[{"payload":"files"}], "files" : [ ` + list + ` ], "attempt":3}`: true,
		`{"files":[` + files[0] + `]}`:           false, // short
		`{"fil\u0065s":[` + list + `]}`:          false,
		`{"totals":{"files":[` + list + `]}}`:    false,
		`{"files":[` + list + `,{"unknown":1}]}`: false,
		`{"files":[` + list + `,null]}`:          false,
		`{"files":[` + list + `],"unknown":1}`:   false,
	} {
		var got, want pb.TransferManifest
		if ok := parseInParts([]byte(text), &got, 3); ok != inParts || ok && (protojson.Unmarshal([]byte(text), &want) != nil || !proto.Equal(&got, &want)) {
			t.Errorf("%.50s … %s: in parts: %v, %d files", text, text[len(text)-20:], ok, len(got.Files))
		}
	}
}
