package archive

import (
	"os"
	"path/filepath"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/commands/cli"
)

// findDaemonFile is the configuration that was named, or else that of the only daemon on this machine.
func findDaemonFile(o *cli.Options, flag string) (string, error) {
	if flag != "" || o.Stdio.Getenv("SIGNALBOX_DAEMON_CONFIG") != "" {
		return daemonFile(o, flag)
	}
	files := localDaemonFiles(o)
	switch len(files) {
	case 0:
		return "", cli.Usagef("no daemon is set up in ~/%s: name its configuration file with --config or SIGNALBOX_DAEMON_CONFIG; "+
			"signalbox daemon join or signalbox daemon init creates one", archive.DaemonsDir)
	case 1:
		o.Out.Say("using %s", files[0])
		return files[0], nil
	}
	for i, file := range files {
		files[i] = o.Running.CommandPath() + " --config " + cli.ShellQuote(file)
	}
	return "", cli.Usagef("this machine has %d daemons; name one:\n  %s", len(files), strings.Join(files, "\n  "))
}

// localDaemonFiles are those of the installed service and of the daemons that this user has joined. The working directory does
// not count: anybody may have put a file there.
func localDaemonFiles(o *cli.Options) (files []string) {
	if o.Stdio.InstalledDaemon != "" {
		files = append(files, o.Stdio.InstalledDaemon)
	}
	home := o.Stdio.Getenv("HOME")
	if home == "" {
		return files
	}
	names, _ := os.ReadDir(filepath.Join(home, archive.DaemonsDir)) // without the directory there are none
	for _, name := range names {
		if file := configOf(home, name.Name()); cli.FindFile(file) != nil {
			files = append(files, file)
		}
	}
	return files
}
