package archiveclient_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/gorilla/websocket"

	"signalbox/transport/archiveclient"
)

func TestRelayedBytesPingsAndTheReasonOfTheEnd(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ws, err := (&websocket.Upgrader{Subprotocols: []string{"archive-relay.v1"}}).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		defer ws.Close()
		ws.SetPongHandler(func(data string) error {
			for _, text := range []string{r.URL.Path, "", " " + data} {
				_ = ws.WriteMessage(websocket.BinaryMessage, []byte(text))
			}
			return ws.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(4403, "gone"))
		})
		_ = ws.WriteControl(websocket.PingMessage, []byte("ping"), time.Time{})
		_, _, _ = ws.ReadMessage()
	}))
	defer server.Close()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte(strings.Repeat("t", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	dialer, err := archiveclient.New(archiveclient.Options{URL: "ws://" + server.Listener.Addr().String() + "/base/daemon/v2/", TokenFile: token})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := dialer.DialRelay(t.Context(), uuid.New(), uuid.NewString())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := io.ReadAll(conn); string(got) != "/base/daemon/v2/relay ping" || err == nil || !strings.Contains(err.Error(), `4403, "gone"`) {
		t.Errorf("%q, %v", got, err)
	}
}
