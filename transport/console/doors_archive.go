package console

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

const daemonTokenRoute = "/daemon-token"

type daemonSetup struct {
	Name     string
	Daemon   *shape.Daemon // once it has registered
	Online   bool
	Notes    []string
	Content  shape.ResourcePage
	Unlisted string // why the daemon did not answer with its content
	Others   int    // daemons
	MayAsk   bool   // for its content
	MayAdd   bool   // another daemon

	// Only in the answer to the form.
	Reach                                           reach
	Directory, Token, SaveToken, Init, Run, Service string
	Client                                          bool
	// Home holds the daemon's configuration, token and database. It is the user's own, so that only the service needs root.
	Home string
}

var (
	// daemonName is made at its first use: it takes 2 MiB.
	daemonName   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN][\pL\pN._-]{0,62}$`) })
	clientAtHome = map[string]string{"qbittorrent": "http://127.0.0.1:8080", "transmission": "http://127.0.0.1:9091"}
)

// connectDaemon is the button for those who may.
func (v *visit) connectDaemon() []action {
	if !v.may(http.MethodPost, daemonTokenRoute) {
		return nil
	}
	return []action{{Label: "Connect a machine…", URL: v.url("connect", "daemon"), Icon: "plus", Tone: "primary"}}
}

func newDaemonForm(v *visit) (*form, error) {
	var daemons []shape.Named
	if err := v.get("/daemons", &daemons); err != nil {
		return nil, err
	}
	if err := v.need(http.MethodPost, daemonTokenRoute); err != nil {
		return nil, err
	}
	address, err := v.address()
	if err != nil {
		return nil, err
	}
	taken := func(name string) bool {
		return slices.ContainsFunc(daemons, func(d shape.Named) bool { return strings.EqualFold(d.Name, name) })
	}
	return &form{Title: "Connect a machine", Verb: "Show the steps", Cancel: v.url("daemons"),
		Text: []string{"A small program, the daemon, runs on each Linux machine that holds files, such as a NAS, and connects to Signalbox from there."},
		Fields: []field{
			{Name: "name", Label: "Name of the machine", Value: freeName("nas", "nas", taken), Required: true},
			{Name: "holder", Label: "What holds the files", Kind: "radio", Value: "directory", Required: true,
				Options: []option{{Value: "directory", Label: "A plain directory"}, {Value: "qbittorrent", Label: "qBittorrent"}, {Value: "transmission", Label: "Transmission"}}},
			{Name: "directory", Label: "Directory on that machine", Placeholder: "/srv/media", Required: true,
				Help: "For a torrent client, the folder that it downloads to. The client's address is under More options."},
			addressField(address, "that machine"),
			{Name: "client", Label: "Address of the torrent client", Kind: "url", Advanced: true,
				Help: "As that machine reaches it. The default is port 8080 of qBittorrent, or 9091 of Transmission, on 127.0.0.1."}},
		Do: func() (*page, error) {
			if taken(v.value("name")) { // it would be taken for the new one
				return nil, fault.Field("name", "a daemon has this name already")
			}
			return v.daemonSteps(address.Authority)
		}}, nil
}

func (v *visit) daemonSteps(authority *shape.Authority) (*page, error) {
	d := daemonSetup{Name: v.value("name"), Directory: v.value("directory"), MayAsk: true}
	holder := v.value("holder")
	client := cmp.Or(v.value("client"), clientAtHome[holder])
	d.Client = clientAtHome[holder] != ""
	var err error
	switch d.Reach, err = reachOf(v.value("address"), authority); {
	case err != nil:
		return nil, err
	case d.Reach.Insecure:
		return nil, fault.Field("address", "must be https for another machine: the token would cross the network unencrypted")
	case !daemonName().MatchString(d.Name):
		return nil, fault.Field("name", "must be up to 63 letters, digits, dots, dashes and underscores")
	case !d.Client && holder != "directory":
		return nil, fault.Field("holder", "must be directory, qbittorrent or transmission")
	case !strings.HasPrefix(d.Directory, "/") || strings.Trim(d.Directory, "/") == "":
		return nil, fault.Field("directory", "must be an absolute path, such as /srv/media")
	case strings.ContainsAny(d.Directory, "\"\\$`%") || strings.ContainsFunc(d.Directory, func(r rune) bool { return !unicode.IsPrint(r) }):
		return nil, fault.Field("directory", "must be one line without %s, which the shell and systemd read differently", "\" \\ $ ` %")
	case d.Client && !plainAddress.MatchString(client):
		return nil, fault.Field("client", "must look like %s, without a password: that is asked for on the machine", clientAtHome[holder])
	}
	var token shape.DaemonToken
	if err := v.call(http.MethodPost, daemonTokenRoute, nil, &token); err != nil {
		return nil, err
	}
	d.Token = token.Token
	d.writeLines(holder, client)
	return &page{View: "daemon-setup", Data: &d, Title: "Connect " + d.Name,
		Lead: "Four steps in a terminal of that machine, as a user who may read and write " + d.Directory + "."}, nil
}

func (d *daemonSetup) writeLines(holder, client string) {
	d.Home = "~/signalbox-daemon/" + d.Name // a second one may be tried on the same machine
	// The token is typed in, so that it is in no shell's history and no list of processes. Ctrl-C has to exit: bash
	// would go on reading, and take the next command for the token.
	d.SaveToken = "(umask 077; mkdir -p " + d.Home + "; trap 'stty echo; echo' EXIT; trap 'exit 130' INT; stty -echo; printf 'Token: '\n" +
		`read -r token && [ -n "$token" ] && printf '%s\n' "$token" > ` + d.Home + "/daemon.token)"
	words := []any{"daemon", "init", "--config", "daemon.toml", "--name", d.Name,
		"--control", "ws" + strings.TrimPrefix(d.Reach.URL, "http") + "/daemon/v2", "--content", "media=" + d.Directory}
	if d.Reach.PEM != "" {
		words = append(words, "--ca-file", "signalbox-ca.pem")
	}
	if d.Client {
		words = append(words, "--"+holder, client)
	}
	d.Init = "(set -e; cd " + d.Home + "\n" + d.Reach.SaveAuthority() + cli(words...) + "\n" + cli("daemon", "check", "--config", "daemon.toml") + ")"
	d.Run = "signalbox daemon run --config " + d.Home + "/daemon.toml"
	// A machine has one such service, and these lines do not take it from another daemon.
	d.Service = strings.NewReplacer("DIRECTORY", d.Directory, "~", "$HOME").Replace(`(set -e; file=/etc/systemd/system/signalbox-daemon.service.d/user.conf
if [ -e $file ] && ! grep -qF "` + d.Home + `/daemon.toml" $file; then echo "The service runs another daemon: see $file" >&2; exit 1; fi
umask 022; sudo mkdir -p "$(dirname $file)"
sudo tee $file >/dev/null <<END
[Unit]
RequiresMountsFor="DIRECTORY"
[Service]
User=$(id -un)
Group=$(id -gn)
ExecStart=
ExecStart="$(command -v signalbox)" daemon run --config "` + d.Home + `/daemon.toml"
ProtectHome=read-only
RemoveIPC=no
ReadWritePaths=
ReadWritePaths="` + d.Home + `" "DIRECTORY"
END
sudo systemctl daemon-reload && sudo systemctl enable --now signalbox-daemon)`)
}

// Progress is the query of the page that watches this daemon.
func (d *daemonSetup) Progress() string { return "?name=" + url.QueryEscape(d.Name) }

// daemonProgressPage says how far the daemon of a name has come, or without a name only who was refused. A POST also asks it for its
// content while none is listed: a directory appears only after the daemon has read it, and it begins to read when it is first asked.
func daemonProgressPage(v *visit) (*page, error) {
	d := daemonSetup{Name: v.value("name"), MayAdd: v.may(http.MethodPost, daemonTokenRoute)}
	var all []shape.Daemon
	if err := v.get("/daemons", &all); err != nil {
		return nil, err
	}
	d.MayAsk = v.may(http.MethodPost, path("daemons", "any", "inventory"))
	p := &page{View: "daemon-setup", Data: &d, Title: "Connect " + d.Name, CLI: cli("daemons", "list"), Crumbs: []link{{Label: "Daemons", URL: v.url("daemons")}}}
	var told shape.DaemonRefusals // a daemon's own page has the same field
	i := slices.IndexFunc(all, func(x shape.Daemon) bool { return d.Name != "" && x.Name == d.Name })
	if d.Name == "" {
		p.Title = "New daemons that were refused"
	}
	if i < 0 {
		err := v.get("/daemon-refusals", &told)
		d.Notes = told.Notes
		return p, err
	}
	d.Daemon, d.Online, d.Others = &all[i], all[i].Attached, len(all)-1
	if !d.Online {
		err := v.get(path("daemons", d.Daemon.ID), &told)
		d.Notes = told.Notes
		return p, err
	}
	q := shape.ResourcesQuery{Limit: 3}
	list := func() error { return v.get(apiQuery(path("daemons", d.Daemon.ID, "resources"), q), &d.Content) }
	if err := list(); err != nil || len(d.Content.Items) > 0 || v.Method != http.MethodPost {
		return p, err
	}
	var asked shape.InventoryQuery
	err := v.call(http.MethodPost, path("daemons", d.Daemon.ID, "inventory"), shape.InventoryRequest{Scope: "resources", Wait: new(2)}, &asked)
	if d.Unlisted = asked.Error.String(); fault.Is(err, fault.Unavailable) {
		d.Unlisted = fault.Message(err)
	} else if err != nil {
		return nil, err
	}
	return p, list()
}
