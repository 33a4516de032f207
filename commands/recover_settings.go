package commands

import (
	"cmp"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/recovery/rebuild"
)

// planPlaces fills in where the server's files go, and the operator's access to the bucket.
func (o *options) planPlaces(plan *rebuild.Options) (err error) {
	dir := cmp.Or(o.dataDir, o.stdio.env("SIGNALBOX_DATA_DIR"))
	if s := o.service(); s != nil {
		dir = s.DataDir
	}
	write := cmp.Or(o.configFile, o.stdio.env("SIGNALBOX_CONFIG"))
	read := ""
	if write != "" && exists(write) {
		read = write
	}
	plan.Overrides, err = config.ReadStorageOverrides(read, o.stdio.Env)
	if err != nil {
		return &usageError{err: err}
	}
	if dir == "" && read != "" && !o.given("data-dir") {
		dir = readLeniently(config.LoadOptions{File: read}).DataDir
		service := o.stdio.Installed
		if service != nil && dir == config.Default().DataDir && !exists(dir) { // the service reads no file but its own
			dir, write = service.DataDir, ""
		}
	}
	plan.Layout, err = rebuild.FindLayout(dir, write)
	return err
}

func settingsSource(s rebuild.Settings) string {
	if s.FromKit {
		return "kit"
	}
	return "backup"
}
