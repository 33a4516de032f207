package commands

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// addWebFlags gives --web to those commands of webPages that are below the named ones.
func addWebFlags(o *cli.Options, root *cobra.Command, tops []string) {
	for _, p := range webPages() {
		for name := range strings.SplitSeq(p.commands, ", ") {
			path := strings.Fields(name)
			if !slices.Contains(tops, path[0]) {
				continue
			}
			cmd, rest, err := root.Find(path)
			if err != nil || len(rest) > 0 {
				panic("webPages: no command " + name)
			}
			web, usual := cmd.Flags().Bool("web", false, "print the URL of this page in the console, and open it on a desktop"), cmd.RunE
			cmd.RunE = func(cmd *cobra.Command, args []string) error {
				if *web {
					return showOnWeb(o, &p, cmd, args)
				}
				return usual(cmd, args)
			}
		}
	}
}

func showOnWeb(o *cli.Options, p *webPage, cmd *cobra.Command, args []string) error {
	base, err := browserAddress(cmd.Context(), o)
	if err != nil {
		return err
	}
	path, section, _ := strings.Cut(p.path, "#")
	path, err = webPath(o, p, path, cmd, args)
	if err != nil {
		return err
	}
	path, defaults, _ := strings.Cut(path, "?")
	query, _ := url.ParseQuery(defaults)
	if err := addWebFilters(o, query, p, cmd); err != nil {
		return err
	}
	link := strings.TrimSuffix(base+"/console"+path+"?"+query.Encode(), "?")
	if section != "" {
		link += "#" + section
	}
	return o.Print(cli.Doc("url", link), func() error {
		o.Out.Text("%s", cli.OneLine(link))
		if program := browserProgram(o.Stdio, runtime.GOOS); len(program) > 0 {
			browser := exec.Command(program[0], append(program[1:], link)...)
			browser.Env = slices.DeleteFunc(slices.Clone(o.Stdio.Env), func(v string) bool { return strings.HasPrefix(v, "SIGNALBOX_") })
			if err := browser.Start(); err != nil {
				o.Out.Say("could not open a browser: %v", err)
				return nil
			}
			return browser.Process.Release() // it may run until its window is closed
		}
		return nil
	})
}

// browserAddress is server.public_url, or else the address by which this machine reaches the server.
func browserAddress(ctx context.Context, o *cli.Options) (string, error) {
	c := o.Client()
	var address shape.Address
	switch err := c.Get(ctx, "/address", nil, &address); {
	case fault.Is(err, fault.NotFound):
		return "", errors.New("this server has no console; upgrade it to use --web")
	case err != nil:
		return "", err
	case !address.IsPublic && strings.Contains(c.Target, "://"):
		return c.Base, nil
	}
	if _, err := cli.ParseServer(address.URL); err != nil { // the desktop would open any scheme
		return "", fmt.Errorf("the server's address: %w", err)
	}
	return address.URL, nil
}

func webPath(o *cli.Options, p *webPage, path string, cmd *cobra.Command, args []string) (string, error) {
	if path == "audit" && !o.NamesProject() {
		path = "/audit"
	}
	if !strings.HasPrefix(path, "/") {
		s := o.Scope(cmd.Context())
		if err := s.Err(); err != nil {
			return "", err
		}
		o.Project, path = s.Slug, cli.APIPath("p", s.Slug)+"/"+path // settled once for all finders
	}
	if i := slices.IndexFunc(p.filters, func(f webFilter) bool { return f.name == "" }); i >= 0 {
		args = []string{cmd.Flag(p.filters[i].flag).Value.String()}
	}
	if p.find == nil || len(args) == 0 {
		return path, nil
	}
	rest, err := p.find(o, cmd, args[0])
	if strings.HasPrefix(rest, "/") {
		return rest, err
	}
	return path + "/" + rest, err
}

// addWebFilters carries the filters over, and says which flags of a list the page has no place for.
func addWebFilters(o *cli.Options, query url.Values, p *webPage, cmd *cobra.Command) (err error) {
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		value := flag.Value.String()
		if err != nil || !flag.Changed || flag.Name == "web" || value == "" || flag.Value.Type() == "bool" && value == flag.DefValue {
			return
		}
		i := slices.IndexFunc(p.filters, func(f webFilter) bool { return f.flag == flag.Name })
		if i < 0 {
			if cmd.Flags().NArg() == 0 {
				o.Out.Say("--%s does not apply to the page", flag.Name)
			}
			return
		}
		if p.filters[i].name == "" {
			return
		}
		if convert := p.filters[i].value; convert != nil {
			value, err = convert(o, cmd, value)
		}
		query.Set(p.filters[i].name, value)
	})
	return err
}

// browserProgram is the command that opens a URL; none in a pipe or without a desktop.
func browserProgram(stdio cli.Stdio, system string) []string {
	switch {
	case !stdio.IsTerminal:
		return nil
	case stdio.Getenv("BROWSER") != "":
		return strings.Fields(stdio.Getenv("BROWSER"))
	case system == "darwin" && stdio.Getenv("SSH_CONNECTION") == "":
		return []string{"open"}
	case stdio.Getenv("DISPLAY") != "" || stdio.Getenv("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open"}
	}
	return nil
}
