// Manual writes the man pages and the shell completions of the command line into a directory. It is a tool of the build and
// no part of the binary.
package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"signalbox/commands"
	"signalbox/commands/cli"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: manual DIRECTORY")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "manual:", err)
		os.Exit(1)
	}
}

// completionFiles has the name under which each shell looks for its script.
var completionFiles = map[string]string{"bash": "signalbox", "zsh": "_signalbox", "fish": "signalbox.fish"}

func write(dir string) error {
	pages := filepath.Join(dir, "man1")
	if err := os.MkdirAll(pages, 0o755); err != nil {
		return err
	}
	for shell, name := range completionFiles {
		var script bytes.Buffer
		stdio := cli.Stdio{Out: &script, Err: os.Stderr}
		if code := commands.Execute(context.Background(), []string{"completion", shell}, stdio, cli.Assets{}); code != cli.ExitOK {
			return fmt.Errorf("completion %s: exit code %d", shell, code)
		}
		if err := os.WriteFile(filepath.Join(dir, name), script.Bytes(), 0o644); err != nil {
			return err
		}
	}
	return writePages(pages, commands.Tree())
}

func writePages(dir string, cmd *cobra.Command) error {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(page(cmd)))
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, pageName(cmd)+".1.gz"), packed.Bytes(), 0o644); err != nil {
		return err
	}
	for _, sub := range subcommands(cmd) {
		if err := writePages(dir, sub); err != nil {
			return err
		}
	}
	return nil
}
