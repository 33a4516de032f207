package rooms

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// credentialFlags name files, because a secret in an argument would show in the process list and the shell's history.
type credentialFlags struct{ tokenFile, appTokenFile, user, passwordFile string }

func (f *credentialFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.tokenFile, "token-file", "", "file with the Matrix access token or the Slack bot token; - reads stdin")
	cmd.Flags().StringVar(&f.appTokenFile, "app-token-file", "", "file with the Slack app-level token; - reads stdin")
	cmd.Flags().StringVar(&f.user, "user", "", "Matrix user to sign in as, instead of a token")
	cmd.Flags().StringVar(&f.passwordFile, "password-file", "", "file with that user's password, which is used once and not stored; - reads stdin")
}

func (f *credentialFlags) check(kind string) error {
	switch {
	case kind == "slack" && f.user+f.passwordFile != "":
		return cli.Usagef("--user and --password-file are for Matrix; Slack takes --token-file and --app-token-file")
	case kind != "slack" && f.appTokenFile != "":
		return cli.Usagef("--app-token-file is only for Slack")
	case f.user != "" && f.tokenFile != "":
		return cli.Usagef("--user excludes --token-file")
	case f.user == "" && f.passwordFile != "":
		return cli.Usagef("--password-file needs --user")
	case f.tokenFile == "-" && f.appTokenFile == "-":
		return cli.Usagef("only one of --token-file and --app-token-file can read stdin")
	}
	return nil
}

// read returns what the flags name. With complete, it asks for the rest of what the service needs.
func (f *credentialFlags) read(o *cli.Options, kind string, complete bool) (out shape.BridgeCredentials, err error) {
	if err := f.check(kind); err != nil {
		return out, err
	}
	dialog := o.NewDialog()
	if f.user != "" {
		out.User = f.user
		out.Password, err = readCredential(dialog, "--password-file", f.passwordFile, "Password of "+f.user, input.Check)
		return out, err
	}
	prompt := "Access token"
	if kind == "slack" {
		prompt = "Bot token (xoxb-…)"
	}
	if complete || f.tokenFile != "" {
		if out.Token, err = readCredential(dialog, "--token-file", f.tokenFile, prompt, input.Secret); err != nil {
			return out, err
		}
	}
	if complete && kind == "slack" || f.appTokenFile != "" {
		out.AppToken, err = readCredential(dialog, "--app-token-file", f.appTokenFile, "App-level token (xapp-…)", input.Secret)
	}
	return out, err
}

func readCredential(d *cli.Dialog, flag, path, prompt string, check func(string) error) (text string, err error) {
	switch {
	case d.Lines != nil && (path == "" || path == "-"):
		text, err = d.AskHidden(prompt)
	case path == "":
		err = cli.Usagef("%s: is required without a terminal", flag)
	case path != "-" && !cli.Exists(path): // not quoted: it may be the secret itself
		err = cli.Usagef("%s: no such file; give a file's path, or - for stdin", flag)
	default:
		text, err = d.Opts.ReadText(flag, path, cli.MaxPasswordInput)
	}
	if err != nil {
		return "", err
	}
	text = strings.TrimRight(text, "\r\n")
	if text == "" || strings.Contains(text, "\n") {
		return "", cli.Usagef("%s: must hold exactly one line", flag)
	}
	if err := check(text); err != nil {
		return "", cli.Usagef("%s: %w", flag, err)
	}
	return text, nil
}

func newBridgesUpdateCommand(opts *cli.Options) *cobra.Command {
	var credentials credentialFlags
	var name string
	cmd := &cobra.Command{
		Use:   "update BRIDGE",
		Short: "Replace a bridge's tokens, or rename it",
		Long: `Replace a bridge's tokens, or rename it. Without flags it asks for the tokens.
They must belong to the same account. Pairs, linked accounts and the backlog stay.`,
		Example: `  signalbox bridges update team --token-file bot.token
  signalbox bridges update team --user signalbox`,
	}
	cmd.Flags().StringVar(&name, "name", "", "new name of the bridge")
	credentials.add(cmd)
	return onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, _ []string) (err error) {
		body := shape.BridgePatch{Name: cli.IfChanged(cmd, "name", name)}
		noFlags := body.Name == nil && credentials == credentialFlags{}
		if body.BridgeCredentials, err = credentials.read(opts, b.V.Kind, noFlags); err != nil {
			return err
		}
		return changeBridge(ctx, opts, c, http.MethodPatch, cli.APIPath("bridges", b.V.ID), body)
	})
}
