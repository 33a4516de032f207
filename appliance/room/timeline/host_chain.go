package timeline

import (
	"slices"

	"signalbox/appliance/room"
	"signalbox/store"
)

// A host's call does not say for which order it is made, and whoever gave an order can tell the model where to post. So a post has
// one parent, but needs the permission of every requester whose order a host of the agent holds.

// hostChain is the chain of a post that belongs to no run.
func (s *scene) hostChain(tx store.Reader, mode room.OrderMode) (c chain, err error) {
	c.sender = s.actor
	if mode.HasRunner() {
		return c, nil
	}
	if s.held, err = selectHeld(tx, s.actor.No); err != nil {
		return c, err
	}
	if mode == room.ModeClient { // a Switch client may be the sender
		s.held = slices.DeleteFunc(s.held, func(o order) bool { return o.State != room.OrderRunning })
	}
	orders := slices.Clone(s.held)
	if mode == room.ModeMCP && s.root.no != 0 {
		last, err := selectLastTaken(tx, s.actor.No, s.root.no)
		if found, err := store.Found(err); err != nil {
			return c, err
		} else if found && (last.host != "" || last.State == room.OrderCancelled) {
			c.parent = &last
		} else if found {
			orders = append(orders, last)
		}
	}
	for _, state := range []room.OrderState{room.OrderCancelled, room.OrderRunning} {
		for _, o := range slices.Backward(s.held) {
			if c.parent == nil && o.State == state {
				c.parent = &o
			}
		}
	}
	err = c.addOthers(tx, orders...)
	return c, err
}

// addOthers adds the requesters of orders to the chain, and those that these orders were made for too.
func (c *chain) addOthers(tx store.Reader, orders ...order) error {
	for _, o := range orders {
		shared, err := selectAlsoFor(tx, o.No)
		if err != nil {
			return err
		}
		for _, other := range append(shared, o) {
			isKnown := func(known order) bool { return known.RequestedBy(other.Requester) }
			if (c.parent == nil || !isKnown(*c.parent)) && !slices.ContainsFunc(c.others, isKnown) {
				c.others = append(c.others, other)
			}
		}
	}
	return nil
}

// inherit has a new order, which continues others, need the permission of their requesters too.
func (o *order) inherit(tx store.Reader, orders ...order) error {
	c := chain{parent: o}
	err := c.addOthers(tx, orders...)
	o.alsoFor = c.otherNos()
	return err
}

func (c chain) otherNos() (nos []int64) {
	for i := range c.others {
		nos = append(nos, c.others[i].No)
	}
	return nos
}
