// Package slack is the bridge's adapter for Slack: the Web API for calls, and Socket Mode for events.
package slack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

const (
	callTimeout     = 30 * time.Second
	transferTimeout = 10 * time.Minute
	userLifetime    = time.Hour // of a cached name
	maxCachedUsers  = 5000
)

// Options are the credentials of one app in one workspace.
type Options struct {
	URL                string // empty: Slack's own
	BotToken, AppToken string
}

// Service implements chat.Service.
type Service struct {
	base      *url.URL
	calls     *http.Client
	transfers *http.Client
	botToken  string
	appToken  string
	appID     string // as the app-level token names it, if it does

	mu    sync.Mutex
	users map[string]cachedUser
}

var _ chat.Service = (*Service)(nil)

type cachedUser struct {
	chat.User
	at time.Time
}

var appOfToken = regexp.MustCompile(`^xapp-\d+-(A[A-Z0-9]+)-`)

// New checks the form of the options. It contacts nobody.
func New(o Options) (*Service, error) {
	switch {
	case strings.HasPrefix(o.BotToken, "xapp-") && strings.HasPrefix(o.AppToken, "xoxb-"):
		return nil, errors.New("the tokens are swapped: the bot token starts with xoxb-, the app-level token with xapp-")
	case !strings.HasPrefix(o.BotToken, "xoxb-"):
		return nil, errors.New("the bot token must start with xoxb-; " + findBotToken)
	case !strings.HasPrefix(o.AppToken, "xapp-"):
		return nil, errors.New("the app-level token must start with xapp-; " + findAppToken)
	}
	base, err := url.Parse(cmp.Or(o.URL, "https://slack.com"))
	if err != nil || base.Host == "" || base.Scheme != "https" && base.Scheme != "http" {
		return nil, errors.New("url: must start with https:// or http://")
	}
	base.Path = strings.TrimSuffix(strings.TrimRight(base.Path, "/"), "/api") + "/api/"
	s := &Service{base: base, botToken: o.BotToken, appToken: o.AppToken, users: map[string]cachedUser{}}
	match := appOfToken.FindStringSubmatch(o.AppToken)
	if match != nil {
		s.appID = match[1]
	}
	s.transfers = &http.Client{Timeout: transferTimeout, CheckRedirect: s.checkRedirect}
	s.calls = &http.Client{Timeout: callTimeout, CheckRedirect: refuseRedirect}
	return s, nil
}

// isSlack reports whether u may see a token.
func (s *Service) isSlack(u *url.URL) bool {
	if u.Scheme != s.base.Scheme {
		return false
	}
	return u.Host == s.base.Host || u.Scheme == "https" && strings.HasSuffix(u.Host, "."+s.base.Host)
}

func (s *Service) checkRedirect(next *http.Request, via []*http.Request) error {
	if len(via) > 5 || !s.isSlack(next.URL) {
		return http.ErrUseLastResponse
	}
	next.Header.Del("Authorization") // net/http would keep it for the same host and its subdomains
	return nil
}

// refuseRedirect is for calls, whose body has users' text.
func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// account is the bot, and Slack's clock when it was asked for.
type account struct {
	response
	now     time.Time
	askedAt time.Time // by the local clock
}

// age is how long ago a time of Slack's was.
func (a account) age(at time.Time) time.Duration { return a.now.Sub(at) + time.Since(a.askedAt) }

func (a account) wrote(m *message) bool {
	return m.User == a.UserID || m.BotID != "" && m.BotID == a.BotID
}

func (s *Service) account(ctx context.Context) (account, error) {
	response, err := s.call(ctx, "auth.test", nil)
	if err != nil {
		return account{}, err
	}
	now, err := http.ParseTime(response.header.Get("Date"))
	if err != nil || response.UserID == "" {
		return account{}, errNotSlack
	}
	return account{response, now, time.Now()}, nil
}

// Identify checks both tokens, the bot's scopes, and that the tokens belong to one app.
func (s *Service) Identify(ctx context.Context) (chat.User, error) {
	self, err := s.account(ctx)
	if err != nil {
		return chat.User{}, err
	}
	granted := strings.Fields(strings.ReplaceAll(self.header.Get("X-OAuth-Scopes"), ",", " "))
	missing := slices.DeleteFunc(slices.Clone(botScopes), func(scope string) bool { return slices.Contains(granted, scope) })
	if len(granted) > 0 && len(missing) > 0 {
		return chat.User{}, fmt.Errorf("the bot token lacks the scopes %s; %s", strings.Join(missing, ", "), reinstall)
	}
	// The address stays unused: a second socket would take events from the first.
	if _, err := s.socketURL(ctx); err != nil {
		return chat.User{}, err
	}
	info, err := s.call(ctx, "bots.info", url.Values{"bot": {self.BotID}})
	if err != nil {
		return chat.User{}, err
	}
	if s.appID != "" && s.appID != info.Bot.AppID {
		return chat.User{}, errors.New("the bot token and the app-level token belong to different Slack apps")
	}
	bot := chat.User{ID: self.UserID, Bot: true}
	_ = decode(self.User, &bot.Name) // only shown
	return bot, nil
}

// user looks up a name. An account that Slack does not show, as in a shared channel, goes by its id.
func (s *Service) user(ctx context.Context, id string) (chat.User, error) {
	s.mu.Lock()
	cached := s.users[id]
	s.mu.Unlock()
	if time.Since(cached.at) < userLifetime {
		return cached.User, nil
	}
	user := chat.User{ID: id, Name: id}
	info, err := s.read(ctx, "users.info", url.Values{"user": {id}})
	if err == nil {
		var found member
		_ = decode(info.User, &found) // without one, the id stands for the name
		user.Name = cmp.Or(found.Profile.DisplayName, found.RealName, found.Name, id)
		user.Bot = found.IsBot || id == "USLACKBOT"
	} else if !hasCode(err, "user_not_found", "user_not_visible") {
		return chat.User{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.users) >= maxCachedUsers {
		clear(s.users)
	}
	s.users[id] = cachedUser{user, time.Now()}
	return user, nil
}
