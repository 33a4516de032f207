package rebuild

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/installed"
)

// ConfigFile, in the data directory, is the recovered configuration of a server that is started without naming one.
const ConfigFile = "recovered.toml"

// Layout says where this machine keeps a server's files. Its paths are absolute.
type Layout struct {
	DataDir, Config string
	// Credential is the file from which systemd hands over the master secret; "" unless this is the installed service.
	Credential string
	UID, GID   int // of the server's user
}

// FindLayout takes the paths that the user named, each of which may be "".
func FindLayout(dataDir, configFile string) (l Layout, err error) {
	for _, path := range []*string{&dataDir, &configFile} {
		if *path != "" && err == nil {
			*path, err = filepath.Abs(*path)
		}
	}
	if err != nil {
		return l, err
	}
	if dataDir == installed.DataDir && (configFile == "" || configFile == installed.ConfigFile) && exists(filepath.Dir(installed.ConfigFile)) {
		if u, err := user.Lookup(installed.User); err == nil {
			return serviceLayout(u)
		}
	}
	if dataDir == "" && configFile != "" {
		return l, fault.New(fault.Invalid, "--config names the file to write; name the data directory too, with --data-dir")
	}
	if dataDir == "" {
		dataDir, err = filepath.Abs(config.Default().DataDir)
	}
	if l = (Layout{DataDir: dataDir, Config: configFile}); configFile == "" {
		l.Config = l.inData(ConfigFile)
	}
	var st syscall.Stat_t // of the directory, or of the one in which it will be made
	for dir := dataDir; syscall.Stat(dir, &st) != nil && dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
	}
	l.UID, l.GID = int(st.Uid), int(st.Gid)
	return l, err
}

func serviceLayout(u *user.User) (Layout, error) {
	l := Layout{DataDir: installed.DataDir, Config: installed.ConfigFile, Credential: installed.SecretFile}
	if os.Geteuid() != 0 {
		return l, fmt.Errorf("only root can write %s: run this with sudo, or name another directory with --data-dir", installed.SecretFile)
	}
	l.UID, _ = strconv.Atoi(u.Uid) // numbers on every Unix
	l.GID, _ = strconv.Atoi(u.Gid)
	return l, nil
}

func (l Layout) inData(name ...string) string {
	return filepath.Join(l.DataDir, filepath.Join(name...))
}

// give hands what root made to the server's user.
func (l Layout) give(path string) {
	if os.Geteuid() == 0 {
		_ = os.Lchown(path, l.UID, l.GID) // a file system without owners
	}
}
