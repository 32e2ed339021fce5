require 'net/protocol'
require 'socket'

# A connection to beanstalkd, which has one job for each ticket.
class Reminders
  DAY_S = 86_400

  def self.open
    Socket.tcp(ENV.fetch('QUEUE_HOST'), 11_300, connect_timeout: 5) { yield new(_1) }
  end

  def initialize(socket)
    @io = Net::BufferedIO.new(socket, read_timeout: 20)
  end

  # Returns the job's ID.
  def add(text, delay: 0)
    @io.write("put 0 #{delay} 60 #{text.bytesize}\r\n#{text}\r\n")
    Integer(answer('INSERTED')[1])
  end

  # beanstalkd cannot list its jobs. It counts their IDs up, so a new job shows how far to look.
  def list
    last = add('', delay: DAY_S)
    @io.writeline("delete #{last}")
    answer('DELETED')
    (1...last).each_slice(500).flat_map do |ids|
      @io.write(ids.map { "peek #{_1}\r\n" }.join)
      ids.filter_map { body(answer('FOUND', 'NOT_FOUND')) }
    end
  end

  # Yields a reminder that is due within a second, and puts it back for the next day.
  def take
    @io.writeline('reserve-with-timeout 1')
    words = answer('RESERVED', 'TIMED_OUT')
    return unless (text = body(words))

    yield text
    @io.writeline("release #{words[1]} 0 #{DAY_S}")
    answer('RELEASED')
  end

  private

  def answer(*expected)
    @io.readline.split.tap { raise "beanstalkd has answered #{_1.join(' ')}" unless expected.include?(_1[0]) }
  end

  def body(words)
    @io.read(Integer(words[2]) + 2).chomp if words[2]
  end
end
