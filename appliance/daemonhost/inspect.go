package daemonhost

import (
	"context"
	"fmt"
	"os"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/archiveclient"
)

// Finding is one thing that Inspect looked at.
type Finding struct {
	Subject string `json:"subject"`
	OK      bool   `json:"ok"`
	Text    string `json:"text"`
	// Warning: it is OK, and something may still hurt.
	Warning bool `json:"warning,omitempty"`
	// NoSpace: it has failed only because a disk is full.
	NoSpace bool `json:"-"`
}

// Inspect looks at everything that a daemon needs, without its database and without registering. It writes into roots only
// what measuring their file systems and a test job take, and removes that again; a root that no daemon has used yet stays unmarked.
func Inspect(ctx context.Context, c *daemonconfig.Config, call bool) []Finding {
	var out []Finding
	add := func(subject string, err error, format string, args ...any) {
		f := Finding{Subject: subject, OK: err == nil, Text: fmt.Sprintf(format, args...)}
		if err != nil {
			f.Text = err.Error()
		}
		out = append(out, f)
	}
	known, err := readKnown(c.DataDir)
	if err != nil {
		add("data_dir", err, "")
	} else if st, err := os.Stat(c.DataDir); err != nil {
		add("data_dir", nil, "%s will be created at the first run", c.DataDir)
	} else if !st.IsDir() {
		add("data_dir", fmt.Errorf("%s is not a directory", c.DataDir), "")
	} else {
		add("data_dir", nil, "%s", c.DataDir)
	}
	add("token_file", archiveclient.CheckTokenFile(c.TokenFile), "%s", c.TokenFile)
	out = append(out, inspectRoots(ctx, c, known)...)
	for _, s := range c.Shared {
		text, err := inspectShared(s)
		add("shared "+s.Marker, err, "%s", text)
	}
	for _, d := range [][2]string{{"backend.metainfo_dir", c.Backend.MetainfoDir}, {"backend.library_dir", c.Backend.LibraryDir}} {
		if key, path := d[0], d[1]; path != "" {
			add(key, inspectDir(path), "%s", path)
		}
	}
	if c.Backend.IsClient() {
		out = append(out, inspectClient(ctx, c, call)...)
	}
	for _, k := range c.SSHKeys {
		text, err := inspectSSHKey(ctx, k)
		add("ssh_key "+k.Name, err, "%s", text)
	}
	if c.Publish.Group != "" {
		_, err := groupID(c.Publish.Group)
		add("publish.group", err, "%s", c.Publish.Group)
	}
	key, err := inspectKey(c.DataDir)
	add("key for routes", err, "%s", key)
	port, err := inspectListen(c)
	add("listen", err, "%s", port)
	if dialer, err := newDialer(c); err != nil {
		add("control", err, "")
	} else if call {
		text, err := callControl(ctx, dialer, c.Control)
		add("control", err, "%s", text)
	}
	return out
}

func inspectShared(s daemonconfig.Share) (string, error) {
	dir, err := openDir("shared "+s.Marker, s.Path, nil)
	if err != nil {
		return "", err
	}
	defer func() { _ = dir.Close() }()
	owner, err := dir.Owner()
	if err != nil {
		return "", err
	}
	if owner.Root == "" {
		return "", fmt.Errorf("%s is not an outbox of a daemon: it has no owner file. Is it mounted, and has the other daemon run once?",
			s.Path)
	}
	return fmt.Sprintf("%s is outbox root %s of its machine", s.Path, owner.Root), nil
}

func inspectDir(path string) error {
	dir, err := beneath.Open(path, beneath.Options{})
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return dir.Close()
}

// callControl opens a connection and ends it again before anything is said.
func callControl(ctx context.Context, d *archiveclient.Dialer, url string) (string, error) {
	conn, err := d.Dial(ctx)
	if err != nil {
		return "", err
	}
	conn.Close(1000, "")
	return url + " responds; only `daemon run` tests the token", nil
}
