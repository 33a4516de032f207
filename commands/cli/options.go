package cli

import (
	"runtime"
	"sync"
	"time"

	"github.com/spf13/cobra"
)

// NamesProject reports whether the flag or the environment names a project.
func (o *Options) NamesProject() bool {
	return o.Project != "" || o.Stdio.Getenv("SIGNALBOX_PROJECT") != ""
}

// NamesRemoteServer reports whether the command is meant for a server at a URL, and not for the local socket.
func (o *Options) NamesRemoteServer() bool {
	return o.Server != "" || o.DataDir == "" && o.Stdio.Getenv("SIGNALBOX_SERVER") != ""
}

// Options is what all commands share: the global flags and the world they run in.
type Options struct {
	Stdio  Stdio
	Assets Assets
	Now    func() time.Time
	Out    *Printer
	GOOS   string

	warned    *sync.Map  // see warnOnce
	announced *sync.Once // see announceService
	search    *serverSearch
	Running   *cobra.Command

	JSON           bool
	ConfigFile     string
	DataDir        string
	Server         string
	APIKey         string
	APIKeyFile     string
	CAFile         string
	Project        string
	RequestTimeout time.Duration
	RetryDelay     time.Duration // first pause before a stream reconnects; doubles up to 20 times this
}

// NewOptions returns the options for one run of the command line.
func NewOptions(stdio Stdio, assets Assets) *Options {
	opts := &Options{Stdio: stdio, Assets: assets, Now: time.Now, RetryDelay: 500 * time.Millisecond, warned: &sync.Map{},
		announced: &sync.Once{}, search: &serverSearch{}, GOOS: runtime.GOOS}
	opts.Out = &Printer{Stdio: stdio, opts: opts}
	return opts
}

// AddGlobalFlags adds the flags that every command takes.
func (o *Options) AddGlobalFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.BoolVar(&o.JSON, "json", false, "write one JSON document (streams: one object per line)")
	f.StringVar(&o.ConfigFile, "config", "", "TOML configuration file of the local server (SIGNALBOX_CONFIG)")
	f.StringVar(&o.DataDir, "data-dir", "", "data directory of the local server (SIGNALBOX_DATA_DIR)")
	f.StringVar(&o.Server, "server", "", "base URL of a remote server (SIGNALBOX_SERVER)")
	f.StringVar(&o.APIKey, "api-key", "", "API key for --server (SIGNALBOX_API_KEY); prefer --api-key-file, arguments show in process lists")
	f.StringVar(&o.APIKeyFile, "api-key-file", "", "file with the API key (SIGNALBOX_API_KEY_FILE)")
	f.StringVar(&o.CAFile, "ca-file", "", "PEM file with the CA that signed the server's certificate (SIGNALBOX_CA_FILE)")
	f.StringVar(&o.Project, "project", "", "project slug (SIGNALBOX_PROJECT; default: the only or oldest project)")
	DurationVar(f, &o.RequestTimeout, "request-timeout", 30*time.Second, "timeout for each request to the server")
	_ = root.RegisterFlagCompletionFunc("project", o.CompleteProjects())
	root.MarkFlagsMutuallyExclusive("api-key", "api-key-file")
}
