package daemonhost

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"time"
)

// stopPatience is how long a daemon may take to end.
const stopPatience = time.Minute

// serveStop ends the run. It never responds: the connection closes when the daemon has stopped its work.
func serveStop(stop func()) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		stop()
		<-r.Context().Done()
	}
}

// Stop ends the daemon of a data directory as SIGTERM does, if it runs, and returns when it has stopped its work.
func Stop(ctx context.Context, dataDir string) error {
	return stopAt(ctx, filepath.Join(dataDir, SocketFile))
}

func stopAt(ctx context.Context, socket string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://daemon/stop", nil)
	if err != nil {
		return err
	}
	res, err := socketClient(socket, stopPatience).Do(req)
	if err == nil {
		_ = res.Body.Close()
		return errors.New("the daemon runs an earlier version; stop it by hand")
	}
	if errors.Is(err, io.EOF) || notRunning(socket, err) {
		return nil
	}
	return err
}
