// Written by scripts/generators/clients.py from the files in clients/. Do not edit.
BEGIN("/clients/console/access.js")
#embed "../../../../clients/console/access.js"
END
BEGIN("/clients/console/cache.js")
#embed "../../../../clients/console/cache.js"
END
BEGIN("/clients/console/chart.js")
#embed "../../../../clients/console/chart.js"
END
BEGIN("/clients/console/chat.js")
#embed "../../../../clients/console/chat.js"
END
BEGIN("/clients/console/cluster.js")
#embed "../../../../clients/console/cluster.js"
END
BEGIN("/clients/console/console.css")
#embed "../../../../clients/console/console.css"
END
BEGIN("/clients/console/conversation.js")
#embed "../../../../clients/console/conversation.js"
END
BEGIN("/clients/console/declarations.js")
#embed "../../../../clients/console/declarations.js"
END
BEGIN("/clients/console/dom.js")
#embed "../../../../clients/console/dom.js"
END
BEGIN("/clients/console/format.js")
#embed "../../../../clients/console/format.js"
END
BEGIN("/clients/console/icon.svg")
#embed "../../../../clients/console/icon.svg"
END
BEGIN("/clients/console/images.js")
#embed "../../../../clients/console/images.js"
END
BEGIN("/clients/console/inbox.js")
#embed "../../../../clients/console/inbox.js"
END
BEGIN("/clients/console/index.html")
#embed "../../../../clients/console/index.html"
END
BEGIN("/clients/console/jobs.js")
#embed "../../../../clients/console/jobs.js"
END
BEGIN("/clients/console/locks.js")
#embed "../../../../clients/console/locks.js"
END
BEGIN("/clients/console/main.js")
#embed "../../../../clients/console/main.js"
END
BEGIN("/clients/console/metrics.js")
#embed "../../../../clients/console/metrics.js"
END
BEGIN("/clients/console/node-details.js")
#embed "../../../../clients/console/node-details.js"
END
BEGIN("/clients/console/nodes.js")
#embed "../../../../clients/console/nodes.js"
END
BEGIN("/clients/console/page.js")
#embed "../../../../clients/console/page.js"
END
BEGIN("/clients/console/parts.js")
#embed "../../../../clients/console/parts.js"
END
BEGIN("/clients/console/people.js")
#embed "../../../../clients/console/people.js"
END
BEGIN("/clients/console/previews.js")
#embed "../../../../clients/console/previews.js"
END
BEGIN("/clients/console/queue-rates.js")
#embed "../../../../clients/console/queue-rates.js"
END
BEGIN("/clients/console/queues.js")
#embed "../../../../clients/console/queues.js"
END
BEGIN("/clients/console/restrictions.js")
#embed "../../../../clients/console/restrictions.js"
END
BEGIN("/clients/console/routes.js")
#embed "../../../../clients/console/routes.js"
END
BEGIN("/clients/console/schedules.js")
#embed "../../../../clients/console/schedules.js"
END
BEGIN("/clients/console/schemas.js")
#embed "../../../../clients/console/schemas.js"
END
BEGIN("/clients/console/sources.js")
#embed "../../../../clients/console/sources.js"
END
BEGIN("/clients/console/topology.js")
#embed "../../../../clients/console/topology.js"
END
BEGIN("/clients/console/yaml.js")
#embed "../../../../clients/console/yaml.js"
END
BEGIN("/clients/javascript/acks.js")
#embed "../../../../clients/javascript/acks.js"
END
BEGIN("/clients/javascript/arguments.js")
#embed "../../../../clients/javascript/arguments.js"
END
BEGIN("/clients/javascript/batcher.js")
#embed "../../../../clients/javascript/batcher.js"
END
BEGIN("/clients/javascript/browser.js")
#embed "../../../../clients/javascript/browser.js"
END
BEGIN("/clients/javascript/bulk.js")
#embed "../../../../clients/javascript/bulk.js"
END
BEGIN("/clients/javascript/bytes.js")
#embed "../../../../clients/javascript/bytes.js"
END
BEGIN("/clients/javascript/call.js")
#embed "../../../../clients/javascript/call.js"
END
BEGIN("/clients/javascript/channel.js")
#embed "../../../../clients/javascript/channel.js"
END
BEGIN("/clients/javascript/chat.js")
#embed "../../../../clients/javascript/chat.js"
END
BEGIN("/clients/javascript/client.js")
#embed "../../../../clients/javascript/client.js"
END
BEGIN("/clients/javascript/delivery.js")
#embed "../../../../clients/javascript/delivery.js"
END
BEGIN("/clients/javascript/downloads.js")
#embed "../../../../clients/javascript/downloads.js"
END
BEGIN("/clients/javascript/entries.js")
#embed "../../../../clients/javascript/entries.js"
END
BEGIN("/clients/javascript/errors.js")
#embed "../../../../clients/javascript/errors.js"
END
BEGIN("/clients/javascript/failures.js")
#embed "../../../../clients/javascript/failures.js"
END
BEGIN("/clients/javascript/feed.js")
#embed "../../../../clients/javascript/feed.js"
END
BEGIN("/clients/javascript/grants.js")
#embed "../../../../clients/javascript/grants.js"
END
BEGIN("/clients/javascript/headroom.js")
#embed "../../../../clients/javascript/headroom.js"
END
BEGIN("/clients/javascript/images.js")
#embed "../../../../clients/javascript/images.js"
END
BEGIN("/clients/javascript/inbox.js")
#embed "../../../../clients/javascript/inbox.js"
END
BEGIN("/clients/javascript/index.js")
#embed "../../../../clients/javascript/index.js"
END
BEGIN("/clients/javascript/jobs.js")
#embed "../../../../clients/javascript/jobs.js"
END
BEGIN("/clients/javascript/json.js")
#embed "../../../../clients/javascript/json.js"
END
BEGIN("/clients/javascript/leader.js")
#embed "../../../../clients/javascript/leader.js"
END
BEGIN("/clients/javascript/lease.js")
#embed "../../../../clients/javascript/lease.js"
END
BEGIN("/clients/javascript/loads.js")
#embed "../../../../clients/javascript/loads.js"
END
BEGIN("/clients/javascript/lock.js")
#embed "../../../../clients/javascript/lock.js"
END
BEGIN("/clients/javascript/many.js")
#embed "../../../../clients/javascript/many.js"
END
BEGIN("/clients/javascript/messages.js")
#embed "../../../../clients/javascript/messages.js"
END
BEGIN("/clients/javascript/node-socket.js")
#embed "../../../../clients/javascript/node-socket.js"
END
BEGIN("/clients/javascript/node.js")
#embed "../../../../clients/javascript/node.js"
END
BEGIN("/clients/javascript/nodes.js")
#embed "../../../../clients/javascript/nodes.js"
END
BEGIN("/clients/javascript/pace.js")
#embed "../../../../clients/javascript/pace.js"
END
BEGIN("/clients/javascript/parley.js")
#embed "../../../../clients/javascript/parley.js"
END
BEGIN("/clients/javascript/platform.js")
#embed "../../../../clients/javascript/platform.js"
END
BEGIN("/clients/javascript/request.js")
#embed "../../../../clients/javascript/request.js"
END
BEGIN("/clients/javascript/responses.js")
#embed "../../../../clients/javascript/responses.js"
END
BEGIN("/clients/javascript/room-list.js")
#embed "../../../../clients/javascript/room-list.js"
END
BEGIN("/clients/javascript/room.js")
#embed "../../../../clients/javascript/room.js"
END
BEGIN("/clients/javascript/routes.js")
#embed "../../../../clients/javascript/routes.js"
END
BEGIN("/clients/javascript/signals.js")
#embed "../../../../clients/javascript/signals.js"
END
BEGIN("/clients/javascript/slots.js")
#embed "../../../../clients/javascript/slots.js"
END
BEGIN("/clients/javascript/streams.js")
#embed "../../../../clients/javascript/streams.js"
END
BEGIN("/clients/javascript/subscription.js")
#embed "../../../../clients/javascript/subscription.js"
END
BEGIN("/clients/javascript/time.js")
#embed "../../../../clients/javascript/time.js"
END
BEGIN("/clients/javascript/token.js")
#embed "../../../../clients/javascript/token.js"
END
BEGIN("/clients/javascript/unclaimed.js")
#embed "../../../../clients/javascript/unclaimed.js"
END
BEGIN("/clients/javascript/values.js")
#embed "../../../../clients/javascript/values.js"
END
BEGIN("/clients/javascript/watches.js")
#embed "../../../../clients/javascript/watches.js"
END
BEGIN("/clients/javascript/worker.js")
#embed "../../../../clients/javascript/worker.js"
END
