package usage

import (
	"strings"
	"testing"

	"brownout/scenarios"
)

func TestHelpTopicOfEveryMappingListsItsFields(t *testing.T) {
	for queue := scenarios.DescribeFields(""); len(queue) > 0; queue = queue[1:] {
		mapping := queue[0]
		if mapping.Fields == nil {
			continue
		}
		queue = append(queue, mapping.Fields...)

		var out strings.Builder
		topic := strings.ToLower(mapping.Topic())
		if !PrintFaultHelp(&out, topic) && !PrintFieldHelp(&out, topic) {
			t.Errorf("%s has no help", topic)
			continue
		}
		for _, f := range mapping.Fields {
			if !strings.Contains(out.String(), " "+f.Name) {
				t.Errorf("the help of %s lacks %s", topic, f.Name)
			}
		}
	}
}
