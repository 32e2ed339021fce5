# Stores each ticket in etcd, and queues a reminder for it.
require 'json'
require 'openssl'
require 'sinatra/base'
require_relative 'reminders'
require_relative 'tickets'

RELEASE = JSON.parse(File.read('release.json'))
RECEIPT_KEY = File.read('/run/secrets/receipt_key')

abort 'this release cannot start' if RELEASE['defect'] == 'crash'
sleep RELEASE['start']
STARTED = Time.now
Thread.new { sleep 12 and exit!(1) } if RELEASE['defect'] == 'late-crash'

class Desk < Sinatra::Base
  set :dump_errors, false

  before do
    content_type :text
    headers 'X-Version' => RELEASE['version'].to_s, 'X-Setting' => ENV.fetch('BANNER')
    is_check = request.path_info == '/health'
    Net::HTTP.get_response(URI(RELEASE['provider'])).value if RELEASE['check'] == 'deep' || !is_check
    raise 'this release has a bug' if RELEASE['defect'] == (is_check ? 'unhealthy' : 'errors')

    halt 503 if RELEASE['defect'] == 'warm-up' && !is_check && Time.now < STARTED + 5
  end

  error do |exception|
    warn "#{request.request_method} #{request.path_info}: #{exception.message}"
    ''
  end

  get('/health') { 'ok' }

  get('/') { Tickets.list(limit: 5).join("\n") }

  get '/entries' do
    Tickets.list.map { "tickets #{_1}\n" }.join + Reminders.open(&:list).map { "reminders #{_1}\n" }.join
  end

  post '/entries' do
    text = request.body.tap(&:rewind).read
    Tickets.add(text)
    Reminders.open { _1.add(text) }
    [201, OpenSSL::HMAC.hexdigest('SHA256', RECEIPT_KEY, text)]
  end
end

run Desk
