package admin

import (
	"cmp"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/commands/cli"
)

// planPlaces fills in where the server's files go, and the operator's access to the bucket.
func planPlaces(o *cli.Options, plan *rebuild.Options) (err error) {
	dir := cmp.Or(o.DataDir, o.Stdio.Getenv("SIGNALBOX_DATA_DIR"))
	if s := o.Service(); s != nil {
		dir = s.DataDir
	}
	write := cmp.Or(o.ConfigFile, o.Stdio.Getenv("SIGNALBOX_CONFIG"))
	read := ""
	if write != "" && cli.Exists(write) {
		read = write
	}
	plan.Overrides, err = config.ReadStorageOverrides(read, o.Stdio.Env)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	if plan.Rehearse && write != read {
		return cli.Usagef("--config: there is no file %s; a rehearsal only reads it", write)
	}
	if plan.Rehearse { // it has a directory of its own
		return nil
	}
	if dir == "" && read != "" && !o.Given("data-dir") {
		dir = cli.ReadLeniently(config.LoadOptions{File: read}).DataDir
		service := o.Stdio.Installed
		if service != nil && dir == config.Default().DataDir && !cli.Exists(dir) { // the service reads no file but its own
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
