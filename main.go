// Signalbox monitors task queues, hosts rooms for people and AI agents, and moves archives between machines. See README.md.
package main

import (
	"cmp"
	"context"
	_ "embed"
	"os"
	"strings"

	"signalbox/commands"
	"signalbox/commands/cli"
)

//go:embed schema.sql
var schema string

//go:embed config.example.toml
var exampleConfig string

//go:embed deploy/signalbox-celery/signalbox_celery.py
var celeryModule string

//go:embed VERSION
var sourceVersion string

// version is stamped by make, which adds the commit to sourceVersion.
var version string

func init() { commands.FallBackToPublicRoots() }

func main() {
	assets := cli.Assets{Schema: schema, ExampleConfig: exampleConfig, CeleryModule: celeryModule,
		Version: cmp.Or(version, strings.TrimSpace(sourceVersion))}
	os.Exit(commands.Execute(context.Background(), os.Args[1:], cli.SystemStdio(), assets))
}
