package programs

import "kith/control/internal/admin"

type topicArgs struct {
	Net   admin.Network `json:"net"`
	Topic string        `json:"topic"`
}

// openTopic implements the operation publish.
func (c *programConn) openTopic(id uint32, a *topicArgs) error {
	to, err := c.server.Backend.OpenTopic(a.Net, a.Topic)
	if err != nil {
		return c.refuse(id, err)
	}
	return c.openNow(id, to, false)
}

type anyTopicArgs struct {
	Net    admin.Network `json:"net"`
	Credit bool          `json:"credit" own:"true"`
}

// openTopics implements the operation publish_any. All topics share its credit, because a program may use more of them
// than the node could reserve room for.
func (c *programConn) openTopics(id uint32, a *anyTopicArgs) error {
	to, err := c.server.Backend.OpenTopics(a.Net)
	if err != nil {
		return c.refuse(id, err)
	}
	return c.openNow(id, to, a.Credit)
}
