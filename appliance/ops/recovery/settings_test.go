package recovery

import (
	"strings"
	"testing"

	"signalbox/store"
	"signalbox/store/storetest"
)

func TestTheHeartbeatURLComesFromTheKitAndNotFromTheDatabase(t *testing.T) {
	db := storetest.Open(t)
	kit := func(url string) *Kit {
		k := emptyKit()
		k.Settings[masterKey] = strings.Repeat("master ", 6)
		if url != "" {
			k.Settings[heartbeatKey] = url
		}
		return k
	}
	if err := db.Update(t.Context(), "store", kit("https://hc.example/stored").Store); err != nil {
		t.Fatal(err)
	}
	for _, url := range []string{"", "https://hc.example/of-the-kit"} {
		err := db.View(t.Context(), func(tx store.Reader) error {
			stored, err := kit(url).Stored(tx)
			if err == nil && stored.Settings[heartbeatKey] != url {
				t.Errorf("got %q, want %q", stored.Settings[heartbeatKey], url)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
