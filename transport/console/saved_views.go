package console

import (
	"net/url"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/savedview"
)

func savedViewRoutes() []route {
	return []route{dialog("/views/new", saveView), act("/views/remove", removeView)}
}

// savedView is an entry of the side bar.
type savedView struct {
	link
	Remove string // URL of the act
}

// savedViews are left out when they cannot be read, so that the page that says why can still be shown.
func (v *visit) savedViews() (links []savedView) {
	views, _ := v.c.SavedViews.List(v.Context(), v.who.ID)
	for _, view := range views {
		address := v.c.base + view.Address
		links = append(links, savedView{link{Label: view.Name, URL: address, Icon: "bookmark"}, query(v.url("views", "remove"), "name", view.Name)})
	}
	return links
}

func saveView(v *visit) (*form, error) {
	u, err := url.Parse(v.value("view"))
	if err != nil || !v.c.local(v.value("view")) {
		return nil, fault.Field("view", "must be the address of a page of the console")
	}
	q := u.Query()
	q.Del("cursor")
	address := withQuery(u.EscapedPath(), q)
	return &form{
		Title:  "Save this view",
		Text:   []string{"Keep this page and its filters in your side bar. Only you will see it."},
		Fields: []field{{Name: "name", Label: "Name", Required: true}},
		Verb:   "Save view",
		Cancel: address,
		Do: func() (*page, error) {
			view := savedview.View{Name: v.value("name"), Address: strings.TrimPrefix(address, v.c.base)}
			if err := v.c.SavedViews.Save(v.Context(), v.who.ID, view); err != nil {
				return nil, err
			}
			return done(v.back(address), "Saved the view “"+view.Name+"”."), nil
		},
	}, nil
}

func removeView(v *visit) (*page, error) {
	name := v.value("name")
	p := done(v.back(v.url()), "Removed the view “"+name+"”.")
	for _, view := range v.savedViews() {
		if view.Label == name {
			p.withUndo(query(v.url("views", "new"), "view", view.URL, "name", name))
		}
	}
	return p, v.c.SavedViews.Remove(v.Context(), v.who.ID, name)
}
