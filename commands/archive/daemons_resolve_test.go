package archive

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// The wanted row comes after 6,000 that contain its name.
func TestNamesAreResolvedOverAllPages(t *testing.T) {
	t.Parallel()
	const rows = 6001
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, _ := strconv.Atoi(r.FormValue("cursor"))
		p := shape.Page[map[string]string]{NextCursor: new(strconv.Itoa(from + 500))}
		for i := from; i < min(from+500, rows); i++ {
			name := fmt.Sprint("film ", i)
			if i == rows-1 {
				name, p.NextCursor = "film", nil
			}
			p.Items = append(p.Items, map[string]string{"name": name, "resource_id": name, "key": name})
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(p)
	}))
	defer server.Close()
	opts := cli.NewOptions(cli.Stdio{}, cli.Assets{})
	opts.RequestTimeout = time.Minute
	opts.Stdio.Env = []string{"SIGNALBOX_SERVER=" + server.URL, "SIGNALBOX_API_KEY=" + uuid.NewString()}
	c := opts.Client()
	if got, err := FindContent(t.Context(), c, "film", shape.CopiesQuery{}, isCorrupt); got.V.Name != "film" {
		t.Errorf("content %q: %.100v", got.V.Name, err)
	}
	if got, err := resourceRow(t.Context(), c, shape.Named{ID: "nas"}, shape.Named{ID: "film", Name: "film"}); got.Name != "film" {
		t.Errorf("resource %q: %v", got.Name, err)
	}
}
