package slacktest

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxPage is below what clients ask for, as Slack's pages may be.
const maxPage = 15

// call is a request that has passed the checks of its method's row.
type call struct {
	url.Values
	channel *channel
}

func (c call) flag(name string) bool { return c.Get(name) == "1" || c.Get(name) == "true" }

var methods = map[string]struct {
	scope   string // * is "channels" or "groups"
	channel string // the argument that names one
	member  bool   // the bot must be in it
	serve   func(*Server, call) object
}{
	"apps.connections.open":        {"", "", false, (*Server).openConnection},
	"auth.test":                    {"", "", false, (*Server).authTest},
	"bots.info":                    {"users:read", "", false, (*Server).botInfo},
	"users.info":                   {"users:read", "", false, (*Server).userInfo},
	"conversations.list":           {"channels:read", "", false, (*Server).listChannels},
	"conversations.info":           {"*:read", "channel", false, (*Server).channelInfo},
	"conversations.join":           {"channels:join", "channel", false, (*Server).join},
	"conversations.history":        {"*:history", "channel", true, (*Server).history},
	"conversations.replies":        {"*:history", "channel", true, (*Server).replies},
	"chat.postMessage":             {"chat:write", "channel", true, (*Server).postMessage},
	"chat.update":                  {"chat:write", "channel", true, (*Server).updateMessage},
	"chat.delete":                  {"chat:write", "channel", true, (*Server).deleteMessage},
	"files.getUploadURLExternal":   {"files:write", "", false, (*Server).startUpload},
	"files.completeUploadExternal": {"files:write", "channel_id", true, (*Server).completeUpload},
	"files.delete":                 {"files:write", "", false, (*Server).deleteFile},
	"files.info":                   {"files:read", "", false, (*Server).fileInfo},
	"files.list":                   {"files:read", "", false, (*Server).listFiles},
}

func failure(code string) object { return object{"error": code} }

func (s *Server) serveAPI(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	defer s.lock()()
	name := r.PathValue("method")
	s.calls[name]++
	if s.down {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	var f fault
	if len(s.faults[name]) > 0 {
		f, s.faults[name] = s.faults[name][0], s.faults[name][1:]
	}
	if f.limit {
		w.Header().Set("Retry-After", strconv.Itoa(int(f.retryAfter.Seconds())))
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	token := cmp.Or(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), r.PostForm.Get("token"))
	response := s.dispatch(name, token, call{Values: r.Form})
	if f.lose {
		panic(http.ErrAbortHandler)
	}
	response["ok"] = response["error"] == nil
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Date", s.now().UTC().Format(http.TimeFormat))
	w.Header().Set("X-OAuth-Scopes", strings.Join(s.scopes, ","))
	_ = json.NewEncoder(w).Encode(response)
}

func (s *Server) dispatch(name, token string, c call) object {
	method, ok := methods[name]
	switch {
	case !ok:
		return failure("unknown_method")
	case token != BotToken && token != AppToken && token != OtherAppToken:
		return failure("invalid_auth")
	case (token == BotToken) == (name == "apps.connections.open"), slices.Contains(s.refused, name):
		return failure("not_allowed_token_type")
	}
	scope := method.scope
	if method.channel != "" {
		c.channel = s.channel(c.Get(method.channel))
		switch {
		case c.channel == nil || c.channel.private && !c.channel.member:
			return failure("channel_not_found")
		case method.member && !c.channel.member:
			return failure("not_in_channel")
		case c.channel.archived && !strings.HasPrefix(scope, "*"):
			return failure("is_archived")
		}
		scope = strings.Replace(scope, "*", c.channel.choose("channels", "groups"), 1)
	}
	if scope != "" && !slices.Contains(s.scopes, scope) {
		return failure("missing_scope")
	}
	return method.serve(s, c)
}

func (s *Server) authTest(call) object {
	return object{"team_id": "T0MOCK", "user": s.users[BotUserID], "user_id": BotUserID, "bot_id": botID}
}

func (s *Server) botInfo(c call) object {
	if c.Get("bot") != botID {
		return failure("bot_not_found")
	}
	return object{"bot": object{"id": botID, "app_id": appID, "user_id": BotUserID}}
}

func (s *Server) userInfo(c call) object {
	id := c.Get("user")
	name, ok := s.users[id]
	if !ok {
		return failure("user_not_found")
	}
	return object{"user": object{"id": id, "is_bot": id == BotUserID, "profile": object{"display_name": name}}}
}

// page responds with the part of a list that the call's cursor and limit select.
func page[T any](c call, field string, all []T, id func(T) string, encode func(T) object) object {
	if c.Get("cursor") != "" {
		start := slices.IndexFunc(all, func(item T) bool { return "next:"+id(item) == c.Get("cursor") })
		if start < 0 {
			return failure("invalid_cursor")
		}
		all = all[start:]
	}
	limit, _ := strconv.Atoi(c.Get("limit"))
	size := min(cmp.Or(limit, maxPage), maxPage, len(all))
	items := []object{}
	for _, item := range all[:size] {
		items = append(items, encode(item))
	}
	next := ""
	if size < len(all) {
		next = "next:" + id(all[size])
	}
	return object{field: items, "has_more": next != "", "response_metadata": object{"next_cursor": next}}
}

func (c *channel) encode() object {
	return object{"id": c.id, "name": c.name, "is_private": c.private, "is_member": c.member, "is_archived": c.archived}
}

func (s *Server) listChannels(c call) object {
	private := strings.Contains(c.Get("types"), "private_channel")
	if private && !slices.Contains(s.scopes, "groups:read") {
		return failure("missing_scope")
	}
	visible := filter(s.channels, func(ch *channel) bool { return !ch.private || private && ch.member })
	return page(c, "channels", visible, func(ch *channel) string { return ch.id }, (*channel).encode)
}

func (s *Server) channelInfo(c call) object {
	info := c.channel.encode()
	info["topic"] = "" // an object, by the library's types
	members := len(s.users)
	if !c.channel.member {
		members--
	}
	if c.flag("include_num_members") {
		info["num_members"] = members
	}
	return object{"channel": info}
}

func (s *Server) join(c call) object {
	if c.channel.private {
		return failure("method_not_supported_for_channel_type")
	}
	c.channel.member = true
	return s.channelInfo(c)
}

func (s *Server) history(c call) object {
	roots := filter(c.channel.messages, func(m *Message) bool { return (m.ThreadID == "" || m.Broadcast) && c.channel.shows(m) })
	slices.Reverse(roots)
	return s.pageOfMessages(c, roots)
}

func (s *Server) replies(c call) object {
	root := c.channel.message(c.Get("ts"))
	if root == nil {
		return failure("thread_not_found")
	}
	return s.pageOfMessages(c, append([]*Message{root}, c.channel.replies(root)...))
}

func (s *Server) pageOfMessages(c call, messages []*Message) object {
	if c.Has("oldest") || c.Has("latest") {
		return failure("not_mocked")
	}
	return page(c, "messages", messages, func(m *Message) string { return m.ID },
		func(m *Message) object { return s.encode(c.channel, m, c.flag("include_all_metadata")) })
}

var (
	linkedName = regexp.MustCompile(`<[@!](\w+)`)
	bareName   = regexp.MustCompile(`@(channel|here|everyone)\b`)
)

func pings(text string, findsNames bool) (pinged []string) {
	matches := linkedName.FindAllStringSubmatch(text, -1)
	if findsNames {
		matches = append(matches, bareName.FindAllStringSubmatch(text, -1)...)
	}
	for _, match := range matches {
		pinged = append(pinged, match[1])
	}
	return pinged
}

func (s *Server) postMessage(c call) object {
	m := &Message{UserID: BotUserID, ThreadID: c.Get("thread_ts"), Text: c.Get("text"), Broadcast: c.flag("reply_broadcast")}
	if m.Text == "" {
		return failure("no_text")
	}
	if c.Has("metadata") {
		err := json.Unmarshal([]byte(c.Get("metadata")), &m.metadata)
		if err != nil || m.metadata["event_type"] == nil || m.metadata["event_payload"] == nil {
			return failure("invalid_metadata_format")
		}
	}
	if slices.Contains(s.scopes, "chat:write.customize") {
		m.Username = c.Get("username")
	}
	m.Pings = pings(m.Text, c.flag("link_names") || c.Get("parse") == "full")
	m.Unfurls = c.Get("unfurl_links") != "false" || c.Get("unfurl_media") != "false"
	return object{"channel": c.channel.id, "ts": s.post(c.channel, m)}
}

func (s *Server) updateMessage(c call) object {
	m := c.channel.message(c.Get("ts"))
	text := c.Get("text")
	switch {
	case m == nil || m.deleted:
		return failure("message_not_found")
	case m.UserID != BotUserID:
		return failure("cant_update_message")
	case text == "":
		return failure("no_text")
	case len(text) > 4000:
		return failure("msg_too_long")
	}
	m.Pings = pings(text, c.flag("link_names") || c.Get("parse") != "none") // here the default is "client"
	s.edit(c.channel, m, text)
	return object{"channel": c.channel.id, "ts": m.ID}
}

func (s *Server) deleteMessage(c call) object {
	m := c.channel.message(c.Get("ts"))
	switch {
	case m == nil || m.deleted:
		return failure("message_not_found")
	case m.UserID != BotUserID:
		return failure("cant_delete_message")
	}
	s.delete(c.channel, m)
	return object{"channel": c.channel.id, "ts": m.ID}
}
