package daemonhost

import (
	"context"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/client"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/secret"
)

// Client is a torrent client that is looked at without a daemon. It signs in once: qBittorrent bans who fails five times.
type Client struct {
	driver driver
}

// OpenClient makes no call. s is the password or API key.
func OpenClient(b *daemonconfig.Backend, s secret.Text) (*Client, error) {
	d, err := newDriver(b, s)
	if err != nil {
		return nil, err
	}
	return &Client{d}, nil
}

// Close ends its connections.
func (c *Client) Close() { c.driver.Close() }

// ClientFacts are what a configuration is proposed from. Paths are the client's.
type ClientFacts struct {
	Name, Version string
	Folders       []string // its default folder first, then those of its torrents
	TorrentsDir   string   // "": it hands out its torrent files, or does not tell where they are
}

// Facts asks the client.
func (c *Client) Facts(ctx context.Context) (ClientFacts, error) {
	about, err := c.driver.About(ctx)
	if err != nil {
		return ClientFacts{}, err
	}
	folders, err := client.Folders(ctx, c.driver)
	return ClientFacts{Name: about.Name, Version: about.Version, Folders: folders, TorrentsDir: about.TorrentsDir}, err
}

// WantsPassword reports the error of a client that is there and does not let the caller in.
func WantsPassword(err error) bool {
	return err != nil && backend.Detail(err).GetDetails()["topic"] == string(client.TopicPassword)
}

// Sees proves that the client means this directory of the machine by its path.
func (c *Client) Sees(ctx context.Context, m daemonconfig.PathMap) bool {
	list, err := c.diagnose(ctx, &daemonconfig.Backend{Paths: []daemonconfig.PathMap{m}},
		[]daemonconfig.Root{{ID: "content", Kind: daemonconfig.Content, Path: m.Local}})
	found := func(level client.Level) bool {
		return slices.ContainsFunc(list, func(f client.Finding) bool { return f.Topic == client.TopicPathMap && f.Level == level })
	}
	return err == nil && found(client.Good) && !found(client.Failure)
}

// Inspect tries what jobs need of the client.
func (c *Client) Inspect(ctx context.Context, config *daemonconfig.Config) (out []Finding) {
	list, err := c.diagnose(ctx, &config.Backend, config.Roots)
	if err != nil {
		return []Finding{{Subject: "client", Text: "not tried: " + err.Error()}}
	}
	for _, f := range list {
		out = append(out, Finding{Subject: "client " + string(f.Topic), OK: f.Level != client.Failure, Warning: f.Level == client.Warning, Text: f.Text})
	}
	return out
}

func (c *Client) diagnose(ctx context.Context, b *daemonconfig.Backend, all []daemonconfig.Root) ([]client.Finding, error) {
	var content roots
	defer content.close()
	for _, r := range all {
		if r.Kind != daemonconfig.Content {
			continue
		}
		dir, err := openDir("root "+r.ID, r.Path, nil) // without its state directory, which init has yet to make
		if err != nil {
			return nil, err
		}
		content.list = append(content.list, opened{r, dir})
	}
	over, err := client.New(clientOptions(b, c.driver, content.list))
	if err != nil {
		return nil, err
	}
	return over.Diagnose(ctx), nil
}

// inspectClient is Inspect's part about a torrent client.
func inspectClient(ctx context.Context, config *daemonconfig.Config, call bool) []Finding {
	s, err := ReadClientSecret(&config.Backend)
	if err != nil {
		return []Finding{{Subject: "client " + string(client.TopicPassword), Text: err.Error()}}
	}
	c, err := OpenClient(&config.Backend, s)
	if err != nil {
		return []Finding{{Subject: "client", Text: err.Error()}}
	}
	defer c.Close()
	if !call {
		return nil
	}
	return c.Inspect(ctx, config)
}
