package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"signalbox/appliance/room/bridge/chat"
)

// unusable says why a room cannot be bridged.
type unusable string

func (u unusable) Error() string { return string(u) }

const errEncrypted unusable = "the Matrix room is end-to-end encrypted, so the bridge cannot read it; " +
	"encryption cannot be turned off, so pair a room that was created without it"

const errUpgraded unusable = "the Matrix room was upgraded; invite the bridge's account to the room that replaces it"

// maxUpgrades ends a chain of rooms that replace each other.
const maxUpgrades = 10

// Join implements chat.Service. An upgraded room stands for the one that replaces it, as it does in Matrix clients.
func (s *Service) Join(ctx context.Context, name string) (chat.Channel, error) {
	c, err := s.join(ctx, name)
	for n := 0; n < maxUpgrades && errors.Is(err, errUpgraded); n++ {
		if name, err = s.successor(ctx, c.ID); err != nil {
			return chat.Channel{}, err
		}
		if c, err = s.join(ctx, name); err != nil {
			err = fmt.Errorf("upgraded to %s: %w", name, err)
		}
	}
	return c, err
}

// successor returns the id of the room that replaces an upgraded one, or "".
func (s *Service) successor(ctx context.Context, roomID string) (string, error) {
	return s.state(ctx, roomID, "m.room.tombstone", "", "replacement_room")
}

// join returns the id of an unusable room too.
func (s *Service) join(ctx context.Context, name string) (chat.Channel, error) {
	self, err := s.userID(ctx)
	if err != nil {
		return chat.Channel{}, err
	}
	_, server, _ := strings.Cut(self, ":")
	address, via := parseAddress(name, server)
	var joined struct {
		ID string `json:"room_id"`
	}
	query := url.Values{"via": via, "server_name": via} // the second is the spelling before Matrix 1.12
	err = s.call(ctx, "POST", api+"/join/"+url.PathEscape(address)+"?"+query.Encode(), object{}, &joined)
	switch {
	case refused(err, http.StatusForbidden):
		return chat.Channel{}, fmt.Errorf("%s may not join the Matrix room; invite it first", self)
	case refused(err, http.StatusNotFound), refused(err, http.StatusBadRequest):
		return chat.Channel{}, fmt.Errorf("the Matrix room was not found; invite %s, and give the room's link, address or id", self)
	case err != nil:
		return chat.Channel{}, err
	}
	// The cursor comes first, so that Receive sees any change that the check misses.
	present, err := s.sync(ctx, []string{joined.ID}, "", 0)
	if err != nil {
		return chat.Channel{}, err
	}
	if err := s.checkRoom(ctx, joined.ID); err != nil {
		return chat.Channel{ID: joined.ID}, err
	}
	return s.describe(ctx, chat.Channel{ID: joined.ID, Name: address, Cursor: present.Next})
}

// parseAddress takes an id, an alias with or without its server, or a link of matrix.to or Element.
func parseAddress(name, server string) (address string, via []string) {
	address = strings.TrimSpace(name)
	if _, link, ok := strings.Cut(address, "#/"); ok {
		path, query, _ := strings.Cut(strings.TrimPrefix(link, "room/"), "?")
		path, _, _ = strings.Cut(path, "/")
		address, _ = url.PathUnescape(path) // the homeserver refuses what is left of a damaged link
		values, _ := url.ParseQuery(query)
		via = values["via"]
	}
	if strings.HasPrefix(address, "!") {
		return address, via
	}
	if !strings.Contains(address, ":") {
		address += ":" + server
	}
	return "#" + strings.TrimPrefix(address, "#"), via
}

func (s *Service) describe(ctx context.Context, c chat.Channel) (chat.Channel, error) {
	name, nameErr := s.state(ctx, c.ID, "m.room.name", "", "name")
	rule, ruleErr := s.state(ctx, c.ID, "m.room.join_rules", "", "join_rule")
	history, historyErr := s.state(ctx, c.ID, "m.room.history_visibility", "", "history_visibility")
	var members struct{ Joined map[string]struct{} }
	err := s.get(ctx, api+roomPath(c.ID, "joined_members"), &members)
	c.Name = cmp.Or(name, c.Name)
	c.Private = rule != "public" && history != "world_readable"
	c.Members = len(members.Joined)
	if err := cmp.Or(nameErr, ruleErr, historyErr, err); err != nil {
		return c, err
	}
	c.CannotDelete, err = s.whyCannotDelete(ctx, c.ID)
	return c, err
}

// state returns one field of a state event, or "" if there is none.
func (s *Service) state(ctx context.Context, roomID, eventType, key, field string) (string, error) {
	var content object
	err := s.get(ctx, api+roomPath(roomID, "state", eventType, key), &content)
	if refused(err, http.StatusNotFound) {
		return "", nil
	}
	value, _ := content[field].(string)
	return value, err
}

// checkRoom returns an error of type unusable if the room cannot be bridged now.
func (s *Service) checkRoom(ctx context.Context, roomID string) error {
	self, err := s.userID(ctx)
	if err != nil {
		return err
	}
	membership, err := s.state(ctx, roomID, "m.room.member", self, "membership")
	if err != nil && !refused(err, http.StatusForbidden) {
		return err
	}
	if membership != "join" {
		return unusable(self + " was removed from the Matrix room and needs a new invitation")
	}
	algorithm, algorithmErr := s.state(ctx, roomID, "m.room.encryption", "", "algorithm")
	successor, err := s.successor(ctx, roomID)
	switch {
	case algorithm != "":
		return errEncrypted
	case successor != "":
		return errUpgraded
	}
	return cmp.Or(algorithmErr, err)
}

// whyBroken returns "" for a room that can be bridged.
func (s *Service) whyBroken(ctx context.Context, roomID string) (string, error) {
	err := s.checkRoom(ctx, roomID)
	if why, ok := errors.AsType[unusable](err); ok {
		return string(why), nil
	}
	return "", err
}
