package admin

import (
	"context"
	"path/filepath"

	"signalbox/appliance/config"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
)

// commandFor stands for "signalbox" in command lines that must reach this server, and not production on the same machine.
func commandFor(cfg *config.Config) string {
	return "signalbox --data-dir " + cli.ShellQuote(cli.Absolute(cfg.DataDir))
}

func welcomeToRehearsal(ctx context.Context, o *cli.Options, cfg *config.Config, a *server.Appliance) {
	o.Out.Text("The rehearsal is ready at %s", a.URL())
	o.Out.Text("It is read-only, sends nothing and accepts no agents or daemons, for as long as %s exists.",
		cli.OneLine(filepath.Join(cfg.DataDir, config.RehearsalFile)))
	offerConsole(ctx, o, a, commandFor(cfg)+" console link")
}
