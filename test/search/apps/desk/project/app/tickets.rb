require 'base64'
require 'json'
require 'net/http'

# The tickets in etcd, through its JSON gateway. Each call has its own connection, so none outlives a restart of etcd.
module Tickets
  def self.add(text)
    call('put', key: Base64.strict_encode64("tickets/#{text}"), value: Base64.strict_encode64(text))
  end

  def self.list(limit: 0)
    found = call('range', key: Base64.strict_encode64('tickets/'), range_end: Base64.strict_encode64('tickets0'), limit:)
    found.fetch('kvs', []).map { Base64.decode64(_1['value']) }
  end

  def self.call(method, request)
    Net::HTTP.start(ENV.fetch('TICKETS_HOST'), 2379, open_timeout: 5, read_timeout: 20) do |http|
      response = http.post("/v3/kv/#{method}", JSON.generate(request), 'Content-Type' => 'application/json')
      response.value # raises unless the status is 2xx
      JSON.parse(response.body)
    end
  end
end
