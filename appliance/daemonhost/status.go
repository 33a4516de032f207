package daemonhost

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"sort"
	"syscall"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/daemonconfig"
)

// SocketFile is the socket in the data directory on which a running daemon tells its status.
const SocketFile = daemonconfig.SocketFile

// Status is what a daemon tells of itself.
type Status struct {
	ClientID   string `json:"client_id"`
	StateEpoch string `json:"state_epoch"`
	Control    string `json:"control"`
	Connection string `json:"connection"`        // dialing, registered, waiting, or stopped
	Refusal    string `json:"refusal,omitempty"` // why the server refused the last attempt to connect
	// Mismatch says which side must be upgraded, if the server has another version.
	Mismatch          string      `json:"mismatch,omitempty"`
	Generation        uint64      `json:"generation"`
	InventoryRevision uint64      `json:"inventory_revision"`
	OutboxDepth       uint64      `json:"outbox_depth"`
	BusyWorkers       int         `json:"busy_workers"`
	Jobs              []JobStatus `json:"jobs"`
	Closing           []string    `json:"closing"` // IDs of ended jobs whose own files are still being removed
	Routes            []RouteLine `json:"routes"`
	// Reading is content without a torrent that is listed once it has been read.
	Reading []ReadingLine `json:"reading"`
	// Leftovers are directories of jobs that this daemon does not work on, and what it put aside because it has no record of
	// it: a database that was lost made them, or a job left them for a person. At most 100.
	Leftovers []Leftover `json:"leftovers"`
	// ForgottenTrash is released content that no job here will purge: the database is older than the release, or a person
	// ended the job. It may be the last copy. At most 100.
	ForgottenTrash []Leftover `json:"forgotten_trash"`
	// OldVersions is the trash of refreshes: files that were changed or gone at the source. At most 100.
	OldVersions []Leftover `json:"old_versions"`
	// Refused tells which torrent files the backend does not use, and why; at most 100.
	Refused []string `json:"refused"`
	// Disks tells which disks are away, and which can be unplugged.
	Disks []DiskStatus `json:"disks"`
}

// JobStatus is one job of a daemon.
type JobStatus struct {
	JobID     string `json:"job_id"`
	Role      string `json:"role"`
	State     string `json:"state"`
	Step      string `json:"step"` // "" without an open step
	Revision  uint64 `json:"revision"`
	Sequence  uint64 `json:"sequence"`
	Committed bool   `json:"committed"`

	rests bool // an eviction between two steps, which may be days apart
}

// Leftover is a directory of a job that ended here, or is not known here.
type Leftover struct {
	RootID string `json:"root_id"`
	Path   string `json:"path"` // as the machine names it

	job string // "" for what was put aside
}

// owned are the IDs of the jobs that the daemon works on or clears away.
func (s Status) owned() map[string]bool {
	at := map[string]bool{}
	for _, j := range s.Jobs {
		at[j.JobID] = true
	}
	for _, id := range s.Closing {
		at[id] = true
	}
	return at
}

// knowsTrash reports whether the trash of a job is no surprise to the daemon. An old copy of the database may have the job
// and not its release; a target has one for a moment while it undoes its part.
func (s Status) knowsTrash(job string) bool {
	return slices.ContainsFunc(s.Jobs, func(j JobStatus) bool { return j.JobID == job && (j.Committed || j.Role == "target") })
}

// leftovers lists them: what belongs to no job of at.
func (r *roots) leftovers(at map[string]bool) []Leftover {
	return r.find(func(root *beneath.Root, each func(id, name string) error) error {
		return layout.Leftovers(root, func(id string) bool { return at[id] }, each)
	})
}

// forgottenTrash lists the trash that a daemon with the status does not know.
func (r *roots) forgottenTrash(s Status) []Leftover {
	return r.findTrash(func(root *beneath.Root, job string) bool { return !s.knowsTrash(job) && !ofRefresh(root, job) })
}

// oldVersions lists the trash of refreshes.
func (r *roots) oldVersions() []Leftover { return r.findTrash(ofRefresh) }

func (r *roots) findTrash(wanted func(root *beneath.Root, job string) bool) []Leftover {
	return r.find(func(root *beneath.Root, each func(id, name string) error) error {
		return layout.Trashes(root, func(id, name string) error {
			if !wanted(root, id) {
				return nil
			}
			return each(id, name)
		})
	})
}

func ofRefresh(root *beneath.Root, job string) bool {
	_, err := root.Lstat(layout.RefreshMark(job))
	return err == nil
}

// find gathers directories of jobs from all roots. A root that cannot be read has none to show.
func (r *roots) find(list func(root *beneath.Root, each func(id, name string) error) error) []Leftover {
	out := []Leftover{}
	for _, o := range r.list {
		_ = list(o.dir, func(id, name string) error {
			out = append(out, Leftover{o.ID, o.dir.Path(name), id})
			return nil
		})
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Path < out[j].Path })
	return out
}

// RouteLine is one side of a route at a daemon.
type RouteLine struct {
	RouteID  string `json:"route_id"`
	Name     string `json:"name"`
	Side     string `json:"side"`
	State    string `json:"state"`
	Sequence uint64 `json:"sequence"`
}

// ReadingLine is content that is read, or waits for it.
type ReadingLine struct {
	ResourceID string `json:"resource_id"`
	Name       string `json:"name"`  // "" when it is not known
	Bytes      uint64 `json:"bytes"` // 0: not known
	Active     bool   `json:"active"`
}

// statusOf puts the engine's status into words.
func statusOf(s daemon.Status, control string, refused []error) Status {
	out := Status{ClientID: s.ClientID.String(), StateEpoch: s.Epoch.String(), Control: control, Connection: string(s.Connection),
		Refusal: s.Refusal, Mismatch: s.Mismatch, Generation: s.Generation, InventoryRevision: s.InventoryRevision, OutboxDepth: s.OutboxDepth, BusyWorkers: s.BusyWorkers,
		Jobs: []JobStatus{}, Closing: []string{}, Routes: []RouteLine{}, Reading: []ReadingLine{}, Refused: []string{}}
	for _, err := range refused {
		out.Refused = append(out.Refused, err.Error())
	}
	for _, r := range s.Reading {
		out.Reading = append(out.Reading, ReadingLine(r))
	}
	for _, j := range s.Jobs {
		out.Jobs = append(out.Jobs, JobStatus{JobID: j.GetJobId(), Role: archive.Word(j.GetRole()), State: archive.Word(j.GetState()), Step: archive.Word(j.GetActiveStep()),
			Revision: j.GetRevision(), Sequence: j.GetLastEventSequence(), Committed: j.GetCommitted(),
			rests: j.GetActiveStep() == 0 && slices.Contains(s.Evictions, j.GetJobId())})
	}
	for _, id := range s.Closing {
		out.Closing = append(out.Closing, id.String())
	}
	for _, r := range s.Routes {
		out.Routes = append(out.Routes, RouteLine{RouteID: r.ID.String(), Name: r.Route.GetDisplayName(), Side: archive.Word(r.Side), State: archive.Word(r.State),
			Sequence: r.LastSequence})
	}
	sort.Slice(out.Routes, func(i, j int) bool { return out.Routes[i].Name < out.Routes[j].Name })
	return out
}

// readStatus asks the engine and looks at the roots.
func (h *Host) readStatus(ctx context.Context) (Status, error) {
	h.rebuilding.RLock()
	defer h.rebuilding.RUnlock()
	if h.roots == nil {
		return Status{}, ErrNotRunning
	}
	ofEngine := func() (Status, error) {
		s, err := h.engine.Status(ctx)
		return statusOf(s, h.o.Config.Control, h.content.refused()), err
	}
	out, err := ofEngine()
	if err != nil {
		return out, err
	}
	at := out.owned()
	out.Leftovers, out.ForgottenTrash, out.OldVersions = h.roots.leftovers(at), h.roots.forgottenTrash(out), h.roots.oldVersions()
	// A job that began meanwhile is no leftover either.
	after, err := ofEngine()
	if err != nil {
		return out, err
	}
	maps.Copy(at, after.owned())
	out.ForgottenTrash = slices.DeleteFunc(out.ForgottenTrash, func(l Leftover) bool { return after.knowsTrash(l.job) })
	out.Leftovers = slices.DeleteFunc(out.Leftovers, func(l Leftover) bool { return at[l.job] })
	out.Disks, err = h.roots.disks(h.o.Config.DataDir, ofEngine) // last, for the listings above have used the disks
	return out, err
}

type statusServer struct {
	server *http.Server
	path   string
}

func serveStatus(path string, read func(context.Context) (Status, error), stop func()) (*statusServer, error) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, r *http.Request) {
		out, err := read(r.Context())
		if err != nil {
			http.Error(w, "the daemon's database could not be read", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(out)
	})
	mux.HandleFunc("POST /stop", serveStop(stop))
	return serveSocket(path, mux)
}

// serveSocket listens on a socket that only the daemon's own user may use.
func serveSocket(path string, handler http.Handler) (*statusServer, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("status socket: %w", err)
	}
	l, err := listenOnSocket(path)
	if err != nil {
		return nil, fmt.Errorf("status socket: %w", err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("status socket: %w", err), l.Close())
	}
	s := &statusServer{server: &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second}, path: path}
	go func() { _ = s.server.Serve(l) }()
	return s, nil
}

func (s *statusServer) close() {
	_ = s.server.Close()
	_ = os.Remove(s.path)
}

// ErrNotRunning is returned by ReadStatus when no daemon listens on the socket.
var ErrNotRunning = errors.New("the daemon is not running")

func socketClient(socket string, timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialSocket(ctx, socket)
		}}}
}

// notRunning judges the error of a request.
func notRunning(socket string, err error) bool {
	_, missing := os.Stat(socket)
	return missing != nil || isRefused(err)
}

// ReadStatus asks a running daemon.
func ReadStatus(ctx context.Context, socket string) (s Status, err error) {
	err = ask(ctx, socket, http.MethodGet, "/status", &s)
	return s, err
}

func ask(ctx context.Context, socket, method, path string, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://daemon"+path, nil)
	if err != nil {
		return err
	}
	res, err := socketClient(socket, 10*time.Second).Do(req)
	if err != nil {
		if notRunning(socket, err) {
			return ErrNotRunning
		}
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("the daemon answered %s", res.Status)
	}
	return json.NewDecoder(res.Body).Decode(into)
}

// isRefused reports that a socket's file is there and nobody listens on it.
func isRefused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }
