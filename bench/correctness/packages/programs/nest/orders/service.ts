// An order, and the service that accepts it.

import { Injectable } from '@nestjs/common';
import { IsString } from 'class-validator';

export class Order {
  @IsString() item: string;
  @IsString() note: string;
}

@Injectable()
export class OrdersService {
  accept(order: Order): Order {
    if (!(order instanceof Order)) throw new Error('the order has not been validated');
    return order;
  }
}
