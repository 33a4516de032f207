package shape

// UsersQuery filters the list of users.
type UsersQuery struct {
	ByRoomInvitation bool      `json:"by_room_invitation" doc:"Only accounts created by an invitation to a room"`
	UnconfirmedSince Timestamp `json:"unconfirmed_since" doc:"Only linked users without an admitted single sign-on since then, unless an admin has disabled them"`
}

// NewUser creates a user.
type NewUser struct {
	Name     string `json:"name" check:"required" limit:"min=1,max=200"`
	Email    string `json:"email" check:"required" limit:"bytes=254"`
	Role     string `json:"role,omitzero" limit:"enum=guest|user|admin" doc:"The role in rooms. Default: user"`
	Password string `json:"password,omitzero" limit:"min=8,bytes=1024" doc:"Without one the user cannot sign in"`
}

// SetUserPassword replaces a user's password.
type SetUserPassword struct {
	Password string `json:"password" check:"required" limit:"min=8,bytes=1024"`
}

// SetUserRole changes a user's role in rooms.
type SetUserRole struct {
	Role string `json:"role" check:"required" limit:"enum=guest|user|admin"`
}

// HandOverQuery says what happens to the agents and registration keys of a user who is being disabled.
type HandOverQuery struct {
	HandOverTo UUID `json:"hand_over_to" doc:"When disabling: the new owner of the user's agents and registration keys"`
}

// LinkSSO links a user to single sign-on.
type LinkSSO struct {
	Method         string `json:"method,omitzero" check:"enum=oidc|proxy" doc:"Default: oidc, unless only the proxy is configured"`
	Subject        string `json:"subject,omitzero" check:"max=255" doc:"Default: whoever first signs in with the user's address, verified"`
	ResetTwoFactor bool   `json:"reset_two_factor,omitzero" doc:"Also turn off the user's two-factor authentication, and give them 15 minutes to set it up"`
	Email          string `json:"email,omitzero" limit:"bytes=254" doc:"Vouch for this address of a user whose provider has verified none"`
}
