# What reads the bytes that a stranger sends, for the fuzzer.
api_readers = files('fields/fields.c', 'fields/route_fields.c', 'fields/rules.c')
api_reader_deps = [dep_cjson, dep_nettle, dep_unistring]
api_sources = api_readers + files(
  'answer.c',
  'api.c',
  'catch_up.c',
  'cluster.c',
  'feed.c',
  'manage.c',
  'review.c',
  'rights.c',
  'shares.c',
  'socket.c',
  'supervisors.c',
  'takeover.c',
  'tokens.c',
  'locks/leases.c',
  'locks/locks.c',
  'locks/orphans.c',
  'locks/places.c',
  'locks/status.c',
  'queues/choice.c',
  'queues/jobs.c',
  'queues/peek.c',
  'queues/pop.c',
  'queues/push.c',
  'queues/pushed.c',
  'queues/queue_request.c',
  'queues/queues.c',
  'queues/receipts.c',
  'queues/show.c',
  'queues/wait.c',
  'values/held.c',
  'values/links.c',
  'values/list.c',
  'values/values.c',
)

# The pages, and what the API explorer needs: taken from npm, or left out.
explorer = custom_target('explorer',
  output: ['swagger-ui-bundle.js', 'swagger-ui.css', 'swagger-ui-license'],
  command: [files('pages/explorer.sh'), '@OUTPUT@'])
html = 'text/html; charset=utf-8'
javascript = 'text/javascript; charset=utf-8'
css = 'text/css; charset=utf-8'
page_table = custom_target('pages.c',
  output: 'pages.c',
  command: [find_program('python3'), files('pages/embed.py'), '@OUTPUT@',
    '/', html, files('pages/dashboard/index.html'),
    '/dashboard.css', css, files('pages/dashboard/dashboard.css'),
    '/dashboard.js', javascript, files('pages/dashboard/dashboard.js'),
    '/ask.js', javascript, files('pages/dashboard/ask.js'),
    '/act.js', javascript, files('pages/dashboard/act.js'),
    '/charts.js', javascript, files('pages/dashboard/charts.js'),
    '/cluster.js', javascript, files('pages/dashboard/cluster.js'),
    '/dom.js', javascript, files('pages/dashboard/dom.js'),
    '/events.js', javascript, files('pages/dashboard/events.js'),
    '/job.js', javascript, files('pages/dashboard/job.js'),
    '/listing.js', javascript, files('pages/dashboard/listing.js'),
    '/lists.js', javascript, files('pages/dashboard/lists.js'),
    '/messages.js', javascript, files('pages/dashboard/messages.js'),
    '/periodic.js', javascript, files('pages/dashboard/periodic.js'),
    '/ephemeral.js', javascript, files('pages/dashboard/ephemeral.js'),
    '/queue.js', javascript, files('pages/dashboard/queue.js'),
    '/route.js', javascript, files('pages/dashboard/route.js'),
    '/table.js', javascript, files('pages/dashboard/table.js'),
    '/waits.js', javascript, files('pages/dashboard/waits.js'),
    '/openapi.json', 'application/json', files('pages/openapi.json'),
    '/docs/docs.js', javascript, files('pages/docs.js'),
    '/docs/swagger-ui-bundle.js', javascript, explorer[0],
    '/docs/swagger-ui.css', css, explorer[1],
    '/docs/swagger-ui-license', 'text/plain; charset=utf-8', explorer[2],
    # The first of these that is there.
    '/docs/explorer', html, files('pages/docs.html'),
    '/docs/plain', html, files('pages/docs-plain.html')])

lib_api = static_library('api', api_sources, page_table, link_with: lib_common,
  include_directories: inc, dependencies: [dep_uv, dep_mhd, dep_wire, dep_xxhash] + api_reader_deps, c_args: strict_args)
