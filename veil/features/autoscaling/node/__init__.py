"""One home node acts for a namespace's HorizontalPodAutoscalers, and the other home nodes show what it reports."""
